//! The servers that runbooks stop and start, and the commands that check whether a
//! server works.

use crate::servers::Owner;

/// A program whose servers keep a Raft log.
pub struct Program {
    /// The usual data directory.
    pub data: &'static str,
    /// The name of the program's systemd service, which is also its [id](Owner::id).
    pub service: &'static str,
    /// The address of a server's API, as a shell expression; empty if the program is not known.
    pub address: &'static str,
    /// A clause that says what the health check tests. The template of the generated script puts
    /// this clause after "if" or "whether".
    sign_of_health: &'static str,
    /// The shell commands that check whether a server works. `$1` is the node, `$2` its data
    /// directory, and `$3` the address of its API. `$LAST` is the last index that every node had
    /// before the log format was switched. If the check fails although the server may be fine, the
    /// commands set `$advice` to a hint.
    health: &'static str,
    /// The shell command that prints the release of the server whose API is at `$3`.
    release: &'static str,
    /// `None` if the nodes cannot be switched one at a time.
    pub rolling: Option<Rolling>,
}

/// The shell commands that a rolling switch needs, for the server whose API is at `$3`.
pub struct Rolling {
    /// The variable that holds a token for the API.
    token: &'static str,
    /// Exits with 0 if the server leads.
    is_leader: &'static str,
    /// Prints the number of voters, or 0 if the server does not say.
    voters: &'static str,
    /// Asks the leader to let another server lead.
    hand_over: &'static str,
}

impl Rolling {
    /// The placeholders of the template and their values.
    pub fn placeholders(&self) -> [(&'static str, String); 4] {
        let Rolling { token, is_leader, voters, hand_over } = *self;
        [("token", token), ("is_leader", is_leader), ("voters", voters), ("hand_over", hand_over)]
            .map(|(name, value)| (name, value.to_owned()))
    }
}

impl Program {
    /// `None` for the generic program, which stands for any server that keeps its log in redb.
    pub fn server(&self) -> Option<Owner> {
        Owner::with_id(self.service)
    }

    /// The placeholders of the template and their values.
    pub fn placeholders(&self) -> Vec<(&'static str, String)> {
        let has_api = !self.address.is_empty();
        let and_address = if has_api { ", and the address of its server's API" } else { "" };
        let or_address = if has_api { ", or the address of its API" } else { "" };
        let tools = if has_api { " curl" } else { "" };
        [
            ("service", self.service),
            ("sign_of_health", self.sign_of_health),
            ("health", self.health),
            ("release", self.release),
            ("and_address", and_address),
            ("or_address", or_address),
            ("tools", tools),
        ]
        .map(|(name, value)| (name, value.to_owned()))
        .to_vec()
    }
}

/// The servers whose nodes can be switched one at a time.
pub fn rolling() -> Vec<Owner> {
    [&DKRON, &CONSUL, &NOMAD, &VAULT]
        .iter()
        .filter(|it| it.rolling.is_some())
        .filter_map(|it| it.server())
        .collect()
}

/// [`Program::sign_of_health`] of programs whose API reports the applied index.
const APPLIED: &str = "its API reports a leader and it has applied every entry that all nodes had";

pub static DKRON: Program = Program {
    data: "/var/lib/dkron",
    service: "dkron",
    address: "http://127.0.0.1:8080",
    sign_of_health: "its API reports a leader and lists jobs",
    health: r#"    curl -fsS -m 5 "$3/v1/leader" > /dev/null 2>&1 || return 1
    job_list=$(curl -fsS -m 5 "$3/v1/jobs" 2> /dev/null) || return 1
    case $job_list in *'"name":'*) return 0 ;; esac
    advice="a server that lists no jobs does not count as healthy, because it may have lost them.
If the cluster should have jobs, do not create any until the server's output has shown you why they are missing.
If the cluster has no jobs, set HEALTH to a command that only asks for the leader: HEALTH='curl -fsS -m 5 \"http://\$NODE:8080/v1/leader\"'"
    return 1"#,
    release: ":",
    rolling: None,
};

pub static CONSUL: Program = Program {
    data: "/opt/consul",
    service: "consul",
    address: "${CONSUL_HTTP_ADDR:-http://127.0.0.1:8500}",
    sign_of_health: APPLIED,
    health: r#"    applied=$(curl -fsS -m 5 -H "X-Consul-Token: ${CONSUL_HTTP_TOKEN:-}" "$3/v1/agent/self" 2> /dev/null |
        sed -n '/"leader_addr": *"[^"]/s/.*"applied_index": *"\([0-9]*\).*/\1/p')
    [ "${applied:-0}" -ge "$LAST" ] && [ -n "$applied" ]"#,
    release: r#"curl -fsS -m 5 -H "X-Consul-Token: ${CONSUL_HTTP_TOKEN:-}" "$3/v1/agent/self" 2> /dev/null |
        sed -n 's/.*"build": *"\([0-9][0-9.]*\).*/\1/p'"#,
    rolling: Some(Rolling {
        token: "CONSUL_HTTP_TOKEN",
        is_leader: r#"    curl -fsS -m 5 -H "X-Consul-Token: ${CONSUL_HTTP_TOKEN:-}" "$3/v1/agent/self" 2> /dev/null |
        grep '"state": *"Leader"' > /dev/null"#,
        voters: r#"    curl -fsS -m 5 -H "X-Consul-Token: ${CONSUL_HTTP_TOKEN:-}" "$3/v1/agent/self" 2> /dev/null |
        grep -o 'Suffrage:Voter' | grep -c ."#,
        hand_over: r#"    curl -fsS -m 30 -X POST -H "X-Consul-Token: ${CONSUL_HTTP_TOKEN:-}" "$3/v1/operator/raft/transfer-leader""#,
    }),
};

pub static NOMAD: Program = Program {
    data: "/opt/nomad/data",
    service: "nomad",
    address: "${NOMAD_ADDR:-http://127.0.0.1:4646}",
    sign_of_health: APPLIED,
    health: r#"    applied=$(curl -fsS -m 5 -H "X-Nomad-Token: ${NOMAD_TOKEN:-}" "$3/v1/agent/self" 2> /dev/null |
        sed -n '/"leader_addr": *"[^"]/s/.*"applied_index": *"\([0-9]*\).*/\1/p')
    [ "${applied:-0}" -ge "$LAST" ] && [ -n "$applied" ]"#,
    release: r#"curl -fsS -m 5 -H "X-Nomad-Token: ${NOMAD_TOKEN:-}" "$3/v1/agent/self" 2> /dev/null |
        sed -n 's/.*"build": *"\([0-9][0-9.]*\).*/\1/p'"#,
    rolling: Some(Rolling {
        token: "NOMAD_TOKEN",
        is_leader: r#"    curl -fsS -m 5 -H "X-Nomad-Token: ${NOMAD_TOKEN:-}" "$3/v1/agent/self" 2> /dev/null |
        grep '"state": *"Leader"' > /dev/null"#,
        voters: r#"    curl -fsS -m 5 -H "X-Nomad-Token: ${NOMAD_TOKEN:-}" "$3/v1/agent/self" 2> /dev/null |
        grep -o 'Suffrage:Voter' | grep -c ."#,
        hand_over: r#"    heir=$(curl -fsS -m 5 -H "X-Nomad-Token: ${NOMAD_TOKEN:-}" "$3/v1/operator/raft/configuration" | tr '}' '\n' |
        sed -n '/"Leader": *false/{/"Voter": *true/s/.*"ID": *"\([^"]*\).*/\1/p;}' | sed q)
    curl -fsS -m 30 -X PUT -H "X-Nomad-Token: ${NOMAD_TOKEN:-}" "$3/v1/operator/raft/transfer-leadership?id=$heir""#,
    }),
};

pub static VAULT: Program = Program {
    data: "/opt/vault/data",
    service: "vault",
    address: "${VAULT_ADDR:-https://127.0.0.1:8200}",
    sign_of_health: APPLIED,
    health: r#"    applied=$(curl -fsS -m 5 "$3/v1/sys/leader" 2> /dev/null |
        sed -n '/"leader_address": *"[^"]/s/.*"raft_applied_index": *\([0-9]*\).*/\1/p')
    [ "${applied:-0}" -ge "$LAST" ] && [ -n "$applied" ]"#,
    release: r#"curl -fsS -m 5 "$3/v1/sys/seal-status" 2> /dev/null |
        sed -n 's/.*"version": *"\([0-9][0-9.]*\).*/\1/p'"#,
    rolling: Some(Rolling {
        token: "VAULT_TOKEN",
        is_leader: r#"    curl -fsS -m 5 "$3/v1/sys/leader" 2> /dev/null | grep '"is_self": *true' > /dev/null"#,
        voters: r#"    curl -fsSL -m 5 -H "X-Vault-Token: ${VAULT_TOKEN:-}" "$3/v1/sys/storage/raft/configuration" 2> /dev/null |
        grep -o '"voter": *true' | grep -c ."#,
        hand_over: r#"    curl -fsS -m 30 -X PUT -H "X-Vault-Token: ${VAULT_TOKEN:-}" "$3/v1/sys/step-down""#,
    }),
};

/// Stands for any program that keeps its log in redb. `scheduler` is only an example name.
pub static ANY_REDB_PROGRAM: Program = Program {
    data: "/var/lib/scheduler",
    service: "scheduler",
    address: "",
    sign_of_health: "it has its log open",
    health: r#"    has_state 11 "$@""#,
    release: ":",
    rolling: None,
};
