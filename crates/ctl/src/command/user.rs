//! `user`.

use ferrod_client::proto::AuthUserAddRequest;
use ferrod_client::proto::authpb::UserAddOptions;

use super::text;
use crate::Error;
use crate::cli::{Plain, UserAdd, UserCommand, UserGet, UserPasswd};
use crate::print::{Done, RolePermissions, UserRoles};
use crate::session::{Session, Timeout, password};

pub(super) async fn run(command: UserCommand, session: &mut Session<'_, '_>) -> Result<(), Error> {
    match command {
        UserCommand::Add(args) => add(args, session).await,
        UserCommand::Delete(args) => {
            let name = name("delete", &args.words)?;
            let (client, style) = session.client(Timeout::OnlyAsFerroctl).await?;
            let header = client.user_delete(&name).await?.header;
            let text = format!("User {name} deleted");
            session.show(&Done { text, header }, &style)
        }
        UserCommand::Get(args) => get(args, session).await,
        UserCommand::GrantRole(args) => {
            let [user, role] = pair(
                &args,
                "user grant command requires user name and role name as its argument",
            )?;
            let (client, style) = session.client(Timeout::OnlyAsFerroctl).await?;
            let header = client.user_grant_role(&user, &role).await?.header;
            let text = format!("Role {role} is granted to user {user}");
            session.show(&Done { text, header }, &style)
        }
        UserCommand::List(args) if args.words.is_empty() => {
            let (client, style) = session.client(Timeout::OnlyAsFerroctl).await?;
            let answer = client.user_list().await?;
            session.show(&answer, &style)
        }
        UserCommand::List(_) => Err(Error::bad_arguments(
            "user list command requires no arguments",
        )),
        UserCommand::Passwd(args) => change_password(args, session).await,
        UserCommand::RevokeRole(args) => {
            let [user, role] = pair(
                &args,
                "user revoke-role requires user name and role name as its argument",
            )?;
            let (client, style) = session.client(Timeout::OnlyAsFerroctl).await?;
            let header = client.user_revoke_role(&user, &role).await?.header;
            let text = format!("Role {role} is revoked from user {user}");
            session.show(&Done { text, header }, &style)
        }
    }
}

fn name(command: &str, words: &[std::ffi::OsString]) -> Result<String, Error> {
    let [name] = words else {
        return Err(Error::BadArguments(format!(
            "user {command} command requires user name as its argument"
        )));
    };
    Ok(text(name))
}

fn pair(args: &Plain, needs: &str) -> Result<[String; 2], Error> {
    match args.words.as_slice() {
        [user, role] => Ok([text(user), text(role)]),
        _ => Err(Error::bad_arguments(needs)),
    }
}

async fn add(args: UserAdd, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let word = name("add", &args.words)?;
    let (name, password) = if args.no_password {
        (word, String::new())
    } else if !args.new_user_password.is_empty() {
        (word, args.new_user_password)
    } else if let Some((name, password)) = word.split_once(':') {
        if name.is_empty() {
            return Err(Error::bad_arguments("empty user name is not allowed"));
        }
        (name.to_owned(), password.to_owned())
    } else {
        let password = new_password(&word, args.interactive, session)?;
        (word, password)
    };
    let request = AuthUserAddRequest {
        name: name.clone(),
        password,
        options: Some(UserAddOptions {
            no_password: args.no_password,
        }),
        ..Default::default()
    };
    let (client, style) = session.client(Timeout::OnlyAsFerroctl).await?;
    let header = client.user_add(request).await?.header;
    let text = format!("User {name} created");
    session.show(&Done { text, header }, &style)
}

async fn change_password(args: UserPasswd, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let name = name("passwd", &args.words)?;
    let password = new_password(&name, args.interactive, session)?;
    let (client, style) = session.client(Timeout::OnlyAsFerroctl).await?;
    let header = client.user_change_password(name, password).await?.header;
    let text = "Password updated".to_owned();
    session.show(&Done { text, header }, &style)
}

/// Prompts for a password twice, or reads the first word of standard input.
fn new_password(
    name: &str,
    interactive: bool,
    session: &mut Session<'_, '_>,
) -> Result<String, Error> {
    let terminal = &mut *session.terminal;
    if !interactive {
        return Ok(terminal.read_word()?);
    }
    let first = password::ask(&format!("Password of {name}: "), terminal)?;
    if first.is_empty() {
        return Err(Error::bad_arguments("empty password"));
    }
    let again = format!("Type password of {name} again for confirmation: ");
    if password::ask(&again, terminal)? != first {
        return Err(Error::bad_arguments("given passwords are different"));
    }
    Ok(first)
}

/// Prints the roles of a user, with `--detail` also their permissions.
async fn get(args: UserGet, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let name = name("get", &args.words)?;
    let (client, style) = session.client(Timeout::OnlyAsFerroctl).await?;
    let answer = client.user_get(&name).await?;
    if !args.detail {
        return session.show(&UserRoles { name, answer }, &style);
    }
    session.terminal.say(format_args!("User: {name}"))?;
    for name in answer.roles {
        session.terminal.say("")?;
        let answer = client.role_get(&name).await?;
        session.show(&RolePermissions { name, answer }, &style)?;
    }
    Ok(())
}
