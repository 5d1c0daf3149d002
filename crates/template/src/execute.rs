//! Executes a parsed template.
use std::{borrow::Cow, collections::BTreeMap};

use model::quote::quote;

use super::{
    Budget, Context, functions,
    parse::{Block, Command, Node, Operand, Pipeline, Term},
    patterns::Patterns,
    time,
    value::Value,
};

/// So many comparisons of names count as a step.
const LOOKUPS_PER_STEP: usize = 8;

/// Executes `nodes` with `data` as `.` and returns the output.
pub(super) fn execute(
    nodes: &[Node],
    data: &Value,
    context: &Context<'_>,
) -> Result<String, String> {
    let mut executor = Executor {
        context,
        output: String::new(),
        variables: vec![("$".to_owned(), data.copy(context.budget)?)],
        defined: nodes
            .iter()
            .filter_map(|node| match node {
                Node::Define { name, body } => Some((name.as_str(), &body[..])),
                _ => None,
            })
            .collect(),
        patterns: Patterns::default(),
        depth: 0,
    };
    executor.nodes(nodes, data)?;
    context.budget.spend_bytes(executor.output.len())?;
    Ok(executor.output)
}

/// Whether an enclosing loop continues after a node.
#[derive(PartialEq)]
enum Flow {
    Next,
    Break,
    Continue,
}

struct Executor<'a> {
    context: &'a Context<'a>,
    output: String,
    /// The variables in the order of their declaration. A block removes its own at its end.
    variables: Vec<(String, Value)>,
    defined: BTreeMap<&'a str, &'a [Node]>,
    patterns: Patterns,
    /// The number of blocks and calls that have begun and not ended.
    depth: usize,
}

impl<'a> Executor<'a> {
    fn nodes<'n: 'a>(&mut self, nodes: &'n [Node], dot: &Value) -> Result<Flow, String> {
        let (budget, mut flow) = (self.context.budget, Flow::Next);
        self.depth += 1;
        budget.check_depth(self.depth)?;
        budget.spend_steps(1 + nodes.len())?;
        for node in nodes {
            flow = self.node(node, dot)?;
            budget.check_text(self.output.len())?;
            if flow != Flow::Next {
                break;
            }
        }
        self.depth -= 1;
        Ok(flow)
    }

    /// Executes `nodes` in a new scope of variables.
    fn block<'n: 'a>(&mut self, nodes: &'n [Node], dot: &Value) -> Result<Flow, String> {
        let n_outer = self.variables.len();
        let flow = self.nodes(nodes, dot);
        self.variables.truncate(n_outer);
        flow
    }

    fn node<'n: 'a>(&mut self, node: &'n Node, dot: &Value) -> Result<Flow, String> {
        match node {
            Node::Text(text) => self.output.push_str(text),
            Node::Print(pipeline) => {
                let value = self.pipeline(pipeline, dot)?;
                if pipeline.variables.is_empty() {
                    self.output.push_str(&value.print());
                }
            }
            Node::If(block) | Node::With(block) => {
                let n_outer = self.variables.len();
                let flow = self.choose(block, matches!(node, Node::With(_)), dot);
                self.variables.truncate(n_outer);
                return flow;
            }
            Node::Range(block) => return self.range(block, dot),
            Node::Define { name, body } => {
                self.defined.insert(name, body);
            }
            Node::Call { name, data } => {
                let body = *self
                    .defined
                    .get(name.as_str())
                    .ok_or_else(|| format!("template {} not defined", quote(name)))?;
                let data = match data {
                    Some(pipeline) => self.pipeline(pipeline, dot)?,
                    None => Value::Nil,
                };
                let outer = std::mem::replace(
                    &mut self.variables,
                    vec![("$".to_owned(), data.copy(self.context.budget)?)],
                );
                self.nodes(body, &data)?;
                self.variables = outer;
            }
            Node::Break => return Ok(Flow::Break),
            Node::Continue => return Ok(Flow::Continue),
        }
        Ok(Flow::Next)
    }

    /// Executes the first branch whose pipeline is true.
    fn choose<'n: 'a>(
        &mut self,
        block: &'n Block,
        sets_dot: bool,
        dot: &Value,
    ) -> Result<Flow, String> {
        for (pipeline, body) in &block.branches {
            let value = self.pipeline(pipeline, dot)?;
            if value.is_true() {
                return self.nodes(body, if sets_dot { &value } else { dot });
            }
        }
        self.nodes(&block.otherwise, dot)
    }

    fn range<'n: 'a>(&mut self, block: &'n Block, dot: &Value) -> Result<Flow, String> {
        let (list, body) = &block.branches[0];
        let n_outer = self.variables.len();
        let entries: Box<dyn Iterator<Item = (Value, Value)>> = match self.commands(list, dot)? {
            Value::List(list) => Box::new((0..).map(Value::Int).zip(list)),
            Value::Map(map) => Box::new(
                map.into_iter()
                    .map(|(name, value)| (Value::Text(name), value)),
            ),
            Value::Int(n) => Box::new((0..n).map(|i| (Value::Int(i), Value::Int(i)))),
            Value::Nil => Box::new(std::iter::empty()),
            other => return Err(format!("range can't iterate over {}", other.print())),
        };
        let mut entries = entries.peekable();
        if entries.peek().is_none() {
            return self.block(&block.otherwise, dot);
        }
        for (key, value) in entries {
            match &list.variables[..] {
                [one] => self.set(one, value.clone(), list.declares)?,
                [index, element] => {
                    self.set(index, key, list.declares)?;
                    self.set(element, value.clone(), list.declares)?;
                }
                _ => {}
            }
            let flow = self.block(body, &value)?;
            self.variables.truncate(n_outer);
            if flow == Flow::Break {
                break;
            }
        }
        Ok(Flow::Next)
    }

    /// Declares the variable `name`, or assigns to the existing one.
    fn set(&mut self, name: &str, value: Value, declares: bool) -> Result<(), String> {
        if declares {
            self.context
                .budget
                .spend_bytes(name.len() + size_of::<(String, Value)>())?;
            self.variables.push((name.to_owned(), value));
            return Ok(());
        }
        *self.variable(name)? = value;
        Ok(())
    }

    /// Returns the innermost variable with `name`.
    fn variable(&mut self, name: &str) -> Result<&mut Value, String> {
        self.context
            .budget
            .spend_steps(self.variables.len() * name.len().div_ceil(64) / LOOKUPS_PER_STEP)?;
        let mut innermost_first = self.variables.iter_mut().rev();
        let value =
            innermost_first.find_map(|(declared, value)| (declared == name).then_some(value));
        value.ok_or_else(|| format!("undefined variable {}", quote(name)))
    }

    /// Evaluates a pipeline and sets its variables.
    fn pipeline(&mut self, pipeline: &Pipeline, dot: &Value) -> Result<Value, String> {
        let value = self.commands(pipeline, dot)?;
        for name in &pipeline.variables {
            self.set(name, value.copy(self.context.budget)?, pipeline.declares)?;
        }
        Ok(value)
    }

    /// Evaluates the commands of a pipeline, each with the result of the previous one as its last argument.
    fn commands(&mut self, pipeline: &Pipeline, dot: &Value) -> Result<Value, String> {
        let mut last = None;
        for command in &pipeline.commands {
            last = Some(self.command(command, last, dot)?);
        }
        Ok(last.unwrap_or(Value::Nil))
    }

    fn command(
        &mut self,
        command: &Command,
        piped: Option<Value>,
        dot: &Value,
    ) -> Result<Value, String> {
        let (first, rest) = command.0.split_first().expect("a command has a term");
        let Operand::Function(name) = &first.operand else {
            if rest.is_empty() && piped.is_none() {
                return self.term(first, dot);
            }
            let (method, fields) = first
                .fields
                .split_last()
                .ok_or("can't give argument to non-function")?;
            let receiver = self.operand(&first.operand, fields, dot)?;
            let args = self.arguments(rest, piped, dot)?;
            return time::call_method(&receiver, method, &args)?.copy(self.context.budget);
        };
        // `and` and `or` stop at the first argument that determines the result.
        if matches!(name.as_str(), "and" | "or") {
            let mut value = Value::Nil;
            for term in rest {
                value = self.term(term, dot)?;
                if value.is_true() == (name == "or") {
                    return Ok(value);
                }
            }
            return Ok(piped.unwrap_or(value));
        }
        let args = self.arguments(rest, piped, dot)?;
        self.call(name, args, &first.fields)
    }

    fn arguments(
        &mut self,
        terms: &[Term],
        piped: Option<Value>,
        dot: &Value,
    ) -> Result<Vec<Value>, String> {
        terms
            .iter()
            .map(|term| self.term(term, dot))
            .chain(piped.map(Ok))
            .collect()
    }

    fn call(&mut self, name: &str, args: Vec<Value>, fields: &[String]) -> Result<Value, String> {
        self.context.budget.spend_steps(1)?;
        let value = functions::call(name, args, self.context, &mut self.patterns)?;
        self.fields_of(value, fields)
    }

    fn term(&mut self, term: &Term, dot: &Value) -> Result<Value, String> {
        self.operand(&term.operand, &term.fields, dot)
    }

    fn operand(
        &mut self,
        operand: &Operand,
        fields: &[String],
        dot: &Value,
    ) -> Result<Value, String> {
        let budget = self.context.budget;
        budget.spend_steps(1 + fields.len())?;
        let value = match operand {
            Operand::Dot => dot,
            Operand::Constant(value) => value,
            Operand::Variable(name) => self.variable(name)?,
            Operand::Function(name) => return self.call(name, Vec::new(), fields),
            Operand::Pipeline(pipeline) => {
                let value = self.pipeline(pipeline, dot)?;
                return self.fields_of(value, fields);
            }
        };
        select_fields(value, fields, budget)
    }

    /// Like [`select_fields`], for a value that is not needed afterwards.
    fn fields_of(&self, value: Value, fields: &[String]) -> Result<Value, String> {
        if fields.is_empty() {
            Ok(value)
        } else {
            select_fields(&value, fields, self.context.budget)
        }
    }
}

/// Returns a copy of the value at the path `fields` in `value`.
fn select_fields(value: &Value, fields: &[String], budget: &Budget) -> Result<Value, String> {
    // An absent label is equivalent to the empty string.
    let absent = Value::Text(String::new());
    let selected = fields
        .iter()
        .try_fold(Cow::Borrowed(value), |value, field| match value {
            Cow::Borrowed(Value::Map(map)) => Ok(Cow::Borrowed(map.get(field).unwrap_or(&absent))),
            Cow::Borrowed(Value::Nil) => {
                Err(format!("nil data; no entry for key {}", quote(field)))
            }
            other => time::call_method(&other, field, &[]).map(Cow::Owned),
        });
    selected?.copy(budget)
}
