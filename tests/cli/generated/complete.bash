# Splits the line up to the cursor into `words`, without their quotes. Bash's own COMP_WORDS are also
# split at = and :. `kept` is how much of the last word bash leaves in place when it inserts a completion.
_raftlog_split() {
    local line=${COMP_LINE:0:COMP_POINT} word='' quote='' is_word='' before_quote=0 at char
    words=() kept=0
    for ((at = 0; at < ${#line}; at++)); do
        char=${line:at:1}
        if [[ $quote && $char == "$quote" ]]; then
            quote='' kept=$before_quote
        elif [[ $char == \\ && $quote != \' ]]; then
            at=$((at + 1)) is_word=yes
            word+=${line:at:1}
        elif [[ $quote ]]; then
            word+=$char
        elif [[ $char == [\"\'] ]]; then
            quote=$char is_word=yes before_quote=$kept
            kept=${#word}
        elif [[ $char == [[:space:]] ]]; then
            if [[ $is_word ]]; then words+=("$word"); fi
            word='' is_word='' kept=0
        else
            word+=$char is_word=yes
            if [[ ${COMP_WORDBREAKS-} == *"$char"* ]]; then kept=${#word}; fi
        fi
    done
    words+=("$word")
}

# Offers each of the words in $2 that continues the current word after the prefix $1.
_raftlog_offer() {
    local IFS=' ' choice
    for choice in $2; do
        choice=$1$choice
        if [[ $choice == "$current"* ]]; then COMPREPLY+=("${choice:kept}"); fi
    done
}

# Completes the value that `kind` and `choices` describe, after the prefix $1. Paths are left to bash,
# which knows how to quote them.
_raftlog_offer_value() {
    case $kind in
        choice) _raftlog_offer "$1" "$choices" ;;
        list) if [[ $current == *,* ]]; then _raftlog_offer "${current%,*}," "$choices"; else _raftlog_offer "$1" "$choices"; fi ;;
        directory) compopt -o dirnames ;;
        path) compopt -o default ;;
    esac
}

_raftlog() {
    local words kept command='' flags kind='' choices='' word
    # How many values the last flag still needs, and whether it can take one that it does not need.
    local needed=0 is_optional=''
    local position=0 are_flags_over='' is_redirected=''
    COMPREPLY=()
    _raftlog_split
    local current=${words[${#words[@]} - 1]}

    for word in "${words[@]:1:${#words[@]}-2}"; do
        if [[ $is_redirected ]]; then
            is_redirected=''
        elif [[ $word == *[\<\>] ]]; then
            is_redirected=yes
        elif ((needed > 0)); then
            needed=$((needed - 1))
        elif [[ $word == -- ]]; then
            are_flags_over=yes is_optional=''
        elif [[ $word == -?* && ! $are_flags_over ]]; then
            _raftlog_flag "$command" "$word"
        elif [[ $is_optional && " $choices " == *" ${word%%,*} "* ]]; then
            is_optional=''
        elif [[ $command ]]; then
            position=$((position + 1)) is_optional=''
        elif [[ $word != help ]]; then
            _raftlog_command "$word"
        fi
    done

    if [[ $is_redirected || $current == [\<\>]* ]]; then
        compopt -o default
    elif ((needed > 0)); then
        _raftlog_offer_value ''
    elif [[ $current == --*=* && ! $are_flags_over ]]; then
        _raftlog_flag "$command" "${current%%=*}"
        _raftlog_offer_value "${current%%=*}="
    elif [[ $current == -* && ! $are_flags_over ]]; then
        _raftlog_flags "$command"
        _raftlog_offer '' "$flags"
    else
        if [[ $is_optional && $choices ]]; then _raftlog_offer_value ''; fi
        if ((${#COMPREPLY[@]} > 0)); then return 0; fi
        _raftlog_argument "$command" "$position"
        if [[ $kind ]]; then
            _raftlog_offer_value ''
        elif [[ ! $are_flags_over ]]; then
            _raftlog_flags "$command"
            _raftlog_offer '' "$flags"
        fi
    fi
    return 0
}

complete -F _raftlog raftlog
