//! `role`.

use std::ffi::OsString;

use bytes::Bytes;
use ferrod_client::KeyRange;
use ferrod_client::proto::authpb::Permission;
use ferrod_client::proto::authpb::permission::Type;

use super::{bytes, text};
use crate::Error;
use crate::cli::{Plain, RoleCommand, RolePermission};
use crate::print::{Done, RolePermissions, open_or_closed};
use crate::session::{Session, Timeout};

pub(super) async fn run(command: RoleCommand, session: &mut Session<'_, '_>) -> Result<(), Error> {
    match command {
        RoleCommand::Add(args) => {
            let role = name("add", &args)?;
            let (client, style) = session.client(Timeout::OnlyAsFerroctl).await?;
            let header = client.role_add(&role).await?.header;
            let text = format!("Role {role} created");
            session.show(&Done { text, header }, &style)
        }
        RoleCommand::Delete(args) => {
            let role = name("delete", &args)?;
            let (client, style) = session.client(Timeout::OnlyAsFerroctl).await?;
            let header = client.role_delete(&role).await?.header;
            let text = format!("Role {role} deleted");
            session.show(&Done { text, header }, &style)
        }
        RoleCommand::Get(args) => {
            let name = name("get", &args)?;
            let (client, style) = session.client(Timeout::OnlyAsFerroctl).await?;
            let answer = client.role_get(&name).await?;
            session.show(&RolePermissions { name, answer }, &style)
        }
        RoleCommand::List(args) if args.words.is_empty() => {
            let (client, style) = session.client(Timeout::OnlyAsFerroctl).await?;
            let answer = client.role_list().await?;
            session.show(&answer, &style)
        }
        RoleCommand::List(_) => Err(Error::bad_arguments(
            "role list command requires no arguments",
        )),
        RoleCommand::GrantPermission(args) => grant(args, session).await,
        RoleCommand::RevokePermission(args) => revoke(args, session).await,
    }
}

fn name(command: &str, args: &Plain) -> Result<String, Error> {
    let [name] = args.words.as_slice() else {
        return Err(Error::BadArguments(format!(
            "role {command} command requires role name as its argument"
        )));
    };
    Ok(text(name))
}

async fn grant(args: RolePermission, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let [role, kind, keys @ ..] = args.words.as_slice() else {
        return Err(too_few_to_grant());
    };
    let [key, end @ ..] = keys else {
        return Err(too_few_to_grant());
    };
    let kind = permission_type(&text(kind))?;
    let (key, range_end) = range(key, end.first(), &args)?.into_parts();
    let permission = Permission {
        perm_type: kind.into(),
        key,
        range_end,
    };
    let role = text(role);
    let (client, style) = session.client(Timeout::OnlyAsFerroctl).await?;
    let answer = client.role_grant_permission(&role, permission).await?;
    let done = Done {
        text: format!("Role {role} updated"),
        header: answer.header,
    };
    session.show(&done, &style)
}

fn too_few_to_grant() -> Error {
    Error::bad_arguments(
        "role grant command requires role name, permission type, and key [endkey] as its argument",
    )
}

fn permission_type(name: &str) -> Result<Type, Error> {
    Type::from_str_name(&name.to_uppercase())
        .ok_or_else(|| Error::BadArguments(format!("invalid permission type: {name}")))
}

async fn revoke(args: RolePermission, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let [role, key, end @ ..] = args.words.as_slice() else {
        return Err(Error::bad_arguments(
            "role revoke-permission command requires role name and key [endkey] as its argument",
        ));
    };
    let keys = range(key, end.first(), &args)?;
    let (_, range_end) = keys.clone().into_parts();
    let role = text(role);
    let (client, style) = session.client(Timeout::OnlyAsFerroctl).await?;
    let answer = client.role_revoke_permission(&role, keys).await?;
    // The key as it was typed: an empty one was sent as a zero byte.
    let key = bytes(key.clone());
    let what = if range_end.is_empty() {
        format!("key {}", String::from_utf8_lossy(&key))
    } else {
        let range = open_or_closed(&key, &range_end);
        format!("range {}", String::from_utf8_lossy(&range))
    };
    let done = Done {
        text: format!("Permission of {what} is revoked from role {role}"),
        header: answer.header,
    };
    session.show(&done, &style)
}

/// The keys of a permission. A permission for an empty key is one for the zero byte, and for all
/// keys if a flag asks for a range.
fn range(key: &OsString, end: Option<&OsString>, args: &RolePermission) -> Result<KeyRange, Error> {
    let exclusive = "--from-key and --prefix flags are mutually exclusive";
    let (key, end) = (bytes(key.clone()), end.cloned().map(bytes));
    match end {
        _ if key.is_empty() && args.prefix && args.from_key => Err(Error::bad_arguments(exclusive)),
        _ if key.is_empty() && (args.prefix || args.from_key) => Ok(KeyRange::all()),
        _ if key.is_empty() => Ok(KeyRange::single(Bytes::from_static(b"\0"))),
        Some(_) if args.prefix => Err(Error::bad_arguments(
            "unexpected endkey argument with --prefix flag",
        )),
        Some(_) if args.from_key => Err(Error::bad_arguments(
            "unexpected endkey argument with --from-key flag",
        )),
        Some(end) => Ok(KeyRange::between(key, end)),
        None if args.prefix && args.from_key => Err(Error::bad_arguments(exclusive)),
        None if args.prefix => Ok(KeyRange::prefix(key)),
        None if args.from_key => Ok(KeyRange::from_key(key)),
        None => Ok(KeyRange::single(key)),
    }
}
