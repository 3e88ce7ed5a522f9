//! Adds mutants to source files, to find out which mistakes the tests would miss.
//!
//! A mutant is a small mistake: it leaves out a statement, reports success instead of syncing,
//! moves a bound by one, swaps "and" and "or", takes different values for equal, or skips an early
//! return. `mutants FILE... > LIST` rewrites the files so that they contain all their mutants, and
//! prints a numbered list of them. When the rewritten program runs, the environment variable `MUTANT`
//! selects mutants by their numbers. `.ci/deep` does all this in a copy of the repository.

use std::collections::HashSet;

use proc_macro2::Span;
use quote::{ToTokens, quote};
use syn::spanned::Spanned;
use syn::visit_mut::{self, VisitMut};
use syn::{
    Attribute, BinOp, Expr, ExprBinary, ExprIf, Ident, ImplItemFn, ItemFn, ItemMod, Signature,
    Stmt, parse_quote,
};

/// Calls that sync a file or overwrite a part of it with zeros. A mutant returns `Ok(())` instead
/// of calling them.
const SYNCS: [&str; 6] = ["sync", "sync_dir", "sync_data", "sync_parent", "sync_tree", "erase"];

struct Mutants {
    /// The path of the source file, and its lines before it was rewritten.
    file: String,
    lines: Vec<String>,
    next_number: usize,
    /// Variables that may be uninitialized or moved. Leaving out an assignment to such a variable
    /// would not compile.
    unset: HashSet<String>,
}

impl Mutants {
    /// Adds a mutant of `code` to the list. Returns the condition that enables it: a call to
    /// `raftlog_vfs::mutant`, which `.ci/deep` defines.
    fn add(&mut self, at: Span, kind: &str, code: &dyn ToTokens) -> Expr {
        let number = self.next_number;
        self.next_number += 1;
        let text: String = code.to_token_stream().to_string().chars().take(90).collect();
        println!(
            "{number}\t{}:{}\t{kind}\t{}",
            self.file,
            at.start().line,
            text.replace('\n', " ")
        );
        parse_quote!(raftlog_vfs::mutant(#number))
    }
}

fn is_test(attributes: &[Attribute]) -> bool {
    attributes.iter().any(|attribute| attribute.to_token_stream().to_string().contains("test"))
}

/// Excludes tests, and any `const fn`, which cannot read the environment variable `MUTANT`.
fn can_contain_mutants(signature: &Signature, attributes: &[Attribute]) -> bool {
    signature.constness.is_none() && !is_test(attributes)
}

/// Whether a condition contains `let`. Such a condition is only valid directly after `if` or
/// `while`, so a mutant cannot wrap it.
fn contains_let(condition: &Expr) -> bool {
    match condition {
        Expr::Let(_) => true,
        Expr::Binary(ExprBinary { left, op: BinOp::And(_), right, .. }) => {
            contains_let(left) || contains_let(right)
        }
        _ => false,
    }
}

/// Most refusals have this form.
fn is_early_return(guard: &ExprIf) -> bool {
    let last = guard.then_branch.stmts.last();
    guard.else_branch.is_none() && matches!(last, Some(Stmt::Expr(Expr::Return(_), _)))
}

/// The name of the function or method that `expr` calls.
fn callee(expr: &Expr) -> Option<&Ident> {
    match expr {
        // Only with its result dropped does the engine's sync have the type of the others.
        Expr::MethodCall(call) if call.args.to_token_stream().to_string() == "drop" => {
            callee(&call.receiver)
        }
        Expr::MethodCall(call) => Some(&call.method),
        Expr::Call(call) => match call.func.as_ref() {
            Expr::Path(function) => function.path.segments.last().map(|name| &name.ident),
            _ => None,
        },
        _ => None,
    }
}

impl VisitMut for Mutants {
    fn visit_item_mod_mut(&mut self, module: &mut ItemMod) {
        if !is_test(&module.attrs) {
            visit_mut::visit_item_mod_mut(self, module);
        }
    }

    fn visit_item_fn_mut(&mut self, function: &mut ItemFn) {
        if can_contain_mutants(&function.sig, &function.attrs) {
            visit_mut::visit_item_fn_mut(self, function);
        }
    }

    fn visit_impl_item_fn_mut(&mut self, function: &mut ImplItemFn) {
        if can_contain_mutants(&function.sig, &function.attrs) {
            visit_mut::visit_impl_item_fn_mut(self, function);
        }
    }

    fn visit_stmt_mut(&mut self, statement: &mut Stmt) {
        let original = statement.clone();
        visit_mut::visit_stmt_mut(self, statement);
        if let Stmt::Local(local) = &original
            && local.init.is_none()
        {
            self.unset.insert(local.pat.to_token_stream().to_string());
        }
        let Stmt::Expr(expr, Some(_)) = &original else { return };
        let can_leave_out = match expr {
            Expr::Call(call) if call.func.to_token_stream().to_string() == "drop" => {
                let moved = call.args.iter().map(|moved| moved.to_token_stream().to_string());
                self.unset.extend(moved);
                false
            }
            Expr::Assign(assign) => {
                !self.unset.contains(&assign.left.to_token_stream().to_string())
            }
            Expr::Call(_) | Expr::MethodCall(_) | Expr::Try(_) => true,
            Expr::Binary(binary) => {
                matches!(binary.op, BinOp::AddAssign(_) | BinOp::SubAssign(_))
            }
            _ => false,
        };
        if can_leave_out {
            let is_on = self.add(original.span(), "left out", &original);
            *statement = parse_quote!(if !#is_on { #statement });
        }
    }

    fn visit_expr_mut(&mut self, expr: &mut Expr) {
        let original = expr.clone();
        if let Some(name) = callee(&original)
            && SYNCS.iter().any(|sync| name == sync)
        {
            let at = name.span();
            let above = &self.lines[at.start().line.saturating_sub(5)..at.start().line];
            // A comment can mark a sync as optional. Then no test has to notice its absence.
            let is_optional = above.iter().any(|line| line.contains("not needed for safety"));
            let kind = if is_optional { "no sync (optional)" } else { "no sync" };
            let is_on = self.add(at, kind, &original);
            *expr = parse_quote!((if #is_on { Ok(Default::default()) } else { #expr }));
            return;
        }
        visit_mut::visit_expr_mut(self, expr);
        match &original {
            // The call may move its arguments, so a later assignment to them cannot be left out.
            Expr::MethodCall(call) => {
                let moved = call.args.iter().map(|moved| moved.to_token_stream().to_string());
                self.unset.extend(moved);
            }
            Expr::If(guard) if is_early_return(guard) => {
                let is_on = self.add(guard.if_token.span, "no return", &guard.cond);
                let Expr::If(ExprIf { cond, .. }) = expr else { return };
                if contains_let(cond) {
                    **cond = parse_quote!(!#is_on && #cond);
                } else {
                    **cond = parse_quote!(!#is_on && (#cond));
                }
            }
            Expr::Binary(ExprBinary { op: op @ (BinOp::Eq(_) | BinOp::Ne(_)), .. }) => {
                let is_on = self.add(op.span(), "always equal", &original);
                let if_equal = matches!(op, BinOp::Eq(_));
                *expr = parse_quote!((if #is_on { #if_equal } else { #expr }));
            }
            Expr::Binary(ExprBinary { left, op, right, .. }) if !contains_let(&original) => {
                let other_op = match op {
                    BinOp::Lt(_) => quote!(<=),
                    BinOp::Le(_) => quote!(<),
                    BinOp::Gt(_) => quote!(>=),
                    BinOp::Ge(_) => quote!(>),
                    BinOp::And(_) => quote!(||),
                    BinOp::Or(_) => quote!(&&),
                    _ => return,
                };
                let is_on = self.add(op.span(), &other_op.to_string(), &original);
                let mutated: Expr = parse_quote!((#left) #other_op (#right));
                *expr = parse_quote!((if #is_on { #mutated } else { #expr }));
            }
            _ => {}
        }
    }
}

fn main() {
    let mut mutants =
        Mutants { file: String::new(), lines: Vec::new(), next_number: 1, unset: HashSet::new() };
    for path in std::env::args().skip(1) {
        let text = std::fs::read_to_string(&path).expect("the source file can be read");
        let mut parsed = syn::parse_file(&text).expect("the source file is Rust");
        mutants.lines = text.lines().map(str::to_owned).collect();
        mutants.file.clone_from(&path);
        mutants.visit_file_mut(&mut parsed);
        std::fs::write(&path, parsed.to_token_stream().to_string())
            .expect("the source file can be written");
    }
}
