//! Parses segments into a syntax tree.
use std::collections::VecDeque;

use super::{
    lex::{Segment, SyntaxError, Token},
    value::Value,
};

/// The maximum nesting of blocks and parentheses, which protects the stack.
const MAX_DEPTH: usize = 100;
/// The most names of variables in a scope, each of which is searched for.
const MAX_VARIABLES: usize = 1000;

/// A node of a template.
#[derive(Clone, Debug)]
pub(super) enum Node {
    Text(String),
    /// Prints the value of the pipeline unless it sets variables.
    Print(Pipeline),
    If(Block),
    With(Block),
    Range(Block),
    Define {
        name: String,
        body: Vec<Node>,
    },
    Call {
        name: String,
        data: Option<Pipeline>,
    },
    Break,
    Continue,
}

/// The parts of `if`, `with` and `range`.
#[derive(Clone, Debug)]
pub(super) struct Block {
    /// The pipeline and the body, and those of each `else if` or `else with`.
    pub(super) branches: Vec<(Pipeline, Vec<Node>)>,
    /// The nodes after `else`.
    pub(super) otherwise: Vec<Node>,
}

/// A chain of commands. Each receives the result of the previous one as its last argument.
#[derive(Clone, Debug)]
pub(super) struct Pipeline {
    /// The variables to which the result is assigned.
    pub(super) variables: Vec<String>,
    /// True if the variables are declared rather than assigned.
    pub(super) declares: bool,
    pub(super) commands: Vec<Command>,
}

/// A function with its arguments, or a single value.
#[derive(Clone, Debug)]
pub(super) struct Command(pub(super) Vec<Term>);

/// An operand followed by field names, such as `$labels.job`.
#[derive(Clone, Debug)]
pub(super) struct Term {
    pub(super) operand: Operand,
    pub(super) fields: Vec<String>,
}

#[derive(Clone, Debug)]
pub(super) enum Operand {
    Dot,
    Variable(String),
    Constant(Value),
    Function(String),
    Pipeline(Box<Pipeline>),
}

/// Parses `segments`.
pub(super) fn parse(segments: Vec<Segment>) -> Result<Vec<Node>, SyntaxError> {
    let mut parser = Parser {
        segments: segments.into(),
        line: 1,
        depth: 0,
        variables: vec![ROOT.to_owned()],
    };
    let (nodes, end) = parser.nodes()?;
    match end {
        End::Text => Ok(nodes),
        End::Word(word, _) => Err(parser.error(format!("unexpected {{{{{word}}}}}"))),
    }
}

/// The reason why a list of nodes ends.
enum End {
    Text,
    /// The keyword `end` or `else`, and the tokens after `else`.
    Word(String, Vec<Token>),
}

/// The variable with the data of the template.
const ROOT: &str = "$";

struct Parser {
    segments: VecDeque<Segment>,
    line: usize,
    depth: usize,
    /// The defined variables. Like in Go, the scope of a block ends at its `end`, not at its `else`.
    variables: Vec<String>,
}

impl Parser {
    fn error(&self, what: impl Into<String>) -> SyntaxError {
        SyntaxError {
            line: self.line,
            what: what.into(),
        }
    }

    fn nodes(&mut self) -> Result<(Vec<Node>, End), SyntaxError> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err(self.error("too many nested blocks"));
        }
        let mut nodes = Vec::new();
        while let Some(segment) = self.segments.pop_front() {
            let (line, tokens) = match segment {
                Segment::Text(text) => {
                    nodes.push(Node::Text(text));
                    continue;
                }
                Segment::Action { line, tokens } => (line, tokens),
            };
            self.line = line;
            let start = tokens.iter().position(|t| *t != Token::Blank);
            let Some(start) = start else {
                return Err(self.error("missing value for command"));
            };
            let rest = tokens[start + 1..].to_vec();
            let Token::Word(word) = &tokens[start] else {
                nodes.push(Node::Print(self.pipeline(tokens)?));
                continue;
            };
            let node = match word.as_str() {
                "end" | "else" => {
                    self.depth -= 1;
                    return Ok((nodes, End::Word(word.clone(), rest)));
                }
                "if" | "with" | "range" => self.block(word, rest)?,
                "define" => self.definition(self.name(rest)?.0)?,
                "template" | "block" => {
                    let (name, rest) = self.name(rest)?;
                    let has_data = rest.iter().any(|t| *t != Token::Blank);
                    let data = has_data.then(|| self.pipeline(rest)).transpose()?;
                    if word == "block" {
                        nodes.push(self.definition(name.clone())?);
                    }
                    Node::Call { name, data }
                }
                "break" => Node::Break,
                "continue" => Node::Continue,
                _ => Node::Print(self.pipeline(tokens)?),
            };
            nodes.push(node);
        }
        self.depth -= 1;
        Ok((nodes, End::Text))
    }

    /// Parses the rest of an `if`, `with` or `range`: the pipeline, the body, and the body of `else`.
    fn block(&mut self, kind: &str, mut tokens: Vec<Token>) -> Result<Node, SyntaxError> {
        let n_outer = self.variables.len();
        let mut branches = Vec::new();
        let otherwise = loop {
            let pipeline = self.pipeline(tokens)?;
            let (body, end) = self.nodes()?;
            branches.push((pipeline, body));
            let End::Word(word, rest) = end else {
                return Err(self.error("unexpected EOF"));
            };
            if word == "end" {
                break Vec::new();
            }
            let mut rest = rest.into_iter().skip_while(|t| *t == Token::Blank);
            match rest.next() {
                Some(Token::Word(chained)) if chained == kind && kind != "range" => {
                    tokens = rest.collect()
                }
                _ => {
                    let (otherwise, end) = self.nodes()?;
                    self.expect_end(&end, "else")?;
                    break otherwise;
                }
            }
        };
        self.variables.truncate(n_outer);
        let block = Block {
            branches,
            otherwise,
        };
        Ok(match kind {
            "if" => Node::If(block),
            "with" => Node::With(block),
            _ => Node::Range(block),
        })
    }

    /// Parses the body of the template `name`.
    fn definition(&mut self, name: String) -> Result<Node, SyntaxError> {
        let outer = std::mem::replace(&mut self.variables, vec![ROOT.to_owned()]);
        let (body, end) = self.nodes()?;
        self.variables = outer;
        self.expect_end(&end, "define")?;
        Ok(Node::Define { name, body })
    }

    fn expect_end(&self, end: &End, what: &str) -> Result<(), SyntaxError> {
        match end {
            End::Word(word, _) if word == "end" => Ok(()),
            End::Word(word, _) => Err(self.error(format!("unexpected {{{{{word}}}}} in {what}"))),
            End::Text => Err(self.error("unexpected EOF")),
        }
    }

    /// Splits the quoted name of a template from the rest of the tokens.
    fn name(&self, tokens: Vec<Token>) -> Result<(String, Vec<Token>), SyntaxError> {
        let mut tokens = tokens.into_iter().skip_while(|t| *t == Token::Blank);
        match tokens.next() {
            Some(Token::Text(name)) => Ok((name, tokens.collect())),
            _ => Err(self.error("a template's name must be a quoted text")),
        }
    }

    fn pipeline(&mut self, tokens: Vec<Token>) -> Result<Pipeline, SyntaxError> {
        let mut action = ActionParser {
            tokens: tokens.into_iter().rev().collect(),
            depth: self.depth,
            variables: std::mem::take(&mut self.variables),
        };
        let pipeline = action.pipeline().map_err(|what| self.error(what))?;
        self.variables = action.variables;
        match action.tokens.pop() {
            None => Ok(pipeline),
            Some(token) => Err(self.error(format!("unexpected {token:?} in command"))),
        }
    }
}

/// Parses the tokens of one action.
struct ActionParser {
    /// The next token is the last one.
    tokens: Vec<Token>,
    depth: usize,
    /// The defined variables.
    variables: Vec<String>,
}

impl ActionParser {
    fn skip_blanks(&mut self) {
        while self.tokens.pop_if(|t| *t == Token::Blank).is_some() {}
    }

    fn pipeline(&mut self) -> Result<Pipeline, String> {
        let (variables, declares) = self.variables()?;
        let mut commands = Vec::new();
        loop {
            let command = self.command()?;
            if command.0.is_empty() {
                return Err("missing value for command".to_owned());
            }
            commands.push(command);
            if self.tokens.pop_if(|t| *t == Token::Pipe).is_none() {
                break;
            }
        }
        Ok(Pipeline {
            variables,
            declares,
            commands,
        })
    }

    /// Parses an optional `$x :=`, `$x =` or `$i, $x :=`. Returns the names, and whether they are declared.
    fn variables(&mut self) -> Result<(Vec<String>, bool), String> {
        let start: Vec<Token> = self
            .tokens
            .iter()
            .rev()
            .filter(|t| **t != Token::Blank)
            .take(4)
            .cloned()
            .collect();
        let (names, operator) = match &start[..] {
            [
                Token::Variable(a),
                operator @ (Token::Declare | Token::Assign),
                ..,
            ] => (vec![a.clone()], operator),
            [
                Token::Variable(a),
                Token::Comma,
                Token::Variable(b),
                operator @ (Token::Declare | Token::Assign),
            ] => (vec![a.clone(), b.clone()], operator),
            _ => return Ok((Vec::new(), false)),
        };
        // Each name is followed by a comma or by the operator.
        for _ in 0..2 * names.len() {
            self.skip_blanks();
            self.tokens.pop();
        }
        for name in &names {
            if !self.variables.contains(name) {
                self.variables.push(name.clone());
            }
        }
        if self.variables.len() > MAX_VARIABLES {
            return Err(format!("more than {MAX_VARIABLES} variables"));
        }
        Ok((names, *operator == Token::Declare))
    }

    fn command(&mut self) -> Result<Command, String> {
        let mut terms = Vec::new();
        loop {
            self.skip_blanks();
            match self.tokens.last() {
                None | Some(Token::Pipe | Token::Close) => return Ok(Command(terms)),
                Some(_) => terms.push(self.term()?),
            }
        }
    }

    fn term(&mut self) -> Result<Term, String> {
        let mut fields = Vec::new();
        let operand = match self.tokens.pop() {
            Some(Token::Field(name)) => {
                fields.extend((!name.is_empty()).then_some(name));
                Operand::Dot
            }
            Some(Token::Variable(name)) => {
                if self.variables.contains(&name) {
                    Operand::Variable(name)
                } else {
                    return Err(format!("undefined variable {name:?}"));
                }
            }
            Some(Token::Int(number)) => Operand::Constant(Value::Int(number)),
            Some(Token::Float(number)) => Operand::Constant(Value::Float(number)),
            Some(Token::Text(text)) => Operand::Constant(Value::Text(text)),
            Some(Token::Word(word)) => match word.as_str() {
                "true" => Operand::Constant(Value::Bool(true)),
                "false" => Operand::Constant(Value::Bool(false)),
                "nil" => Operand::Constant(Value::Nil),
                name if super::functions::is_function(name) => Operand::Function(word),
                name => return Err(format!("function {name:?} not defined")),
            },
            Some(Token::Open) => {
                self.depth += 1;
                if self.depth > MAX_DEPTH {
                    return Err("too many nested parentheses".to_owned());
                }
                let pipeline = self.pipeline()?;
                self.depth -= 1;
                if self.tokens.pop() != Some(Token::Close) {
                    return Err("unclosed left paren".to_owned());
                }
                Operand::Pipeline(Box::new(pipeline))
            }
            other => return Err(format!("unexpected {other:?} in operand")),
        };
        while let Some(Token::Field(name)) = self
            .tokens
            .pop_if(|t| matches!(t, Token::Field(n) if !n.is_empty()))
        {
            fields.push(name);
        }
        Ok(Term { operand, fields })
    }
}
