import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import { type Group, invitationLink, readInvitation } from '@muster/protocol/wire/accounts/groups.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { type Command, InvalidArgumentError } from 'commander'
import { readSecretLine } from '../auth/read-secret.ts'
import { openServer } from '../auth/server.ts'
import type { CommandHost } from '../command-host.ts'
import type { CliDeps } from '../deps.ts'
import { STANDARD_INPUT } from '../files/text-file.ts'
import { timeAgo } from '../terminal/format-age.ts'
import { formatTable } from '../terminal/table.ts'

/** `muster group …` */
export function addGroupCommands(parent: Command, host: CommandHost): void {
  const list = parent
    .command('list')
    .description('List your groups, or the members of one')
    .argument('[group]', 'NAME or OWNER/NAME')
  list.action((name?: string) =>
    host.run(list, (deps) => (name === undefined ? listGroups(deps) : showGroup(deps, name))),
  )

  const create = parent
    .command('create')
    .description('Create a group')
    .argument('<name>', 'Group name (lowercase letters and digits)')
  create.action((name: string) => host.run(create, (deps) => createGroup(deps, name)))

  addInvitationCommands(parent, host)

  const expel = parent
    .command('remove')
    .description('Remove a member from a group, or leave one')
    .argument('<group>', 'NAME or OWNER/NAME')
    .argument('[person]', 'Username; omit to leave the group yourself')
  expel.action((name: string, person?: string) => host.run(expel, (deps) => removeMember(deps, name, person)))

  const remove = parent
    .command('delete')
    .description('Delete a group and revoke everything shared with it')
    .argument('<group>', 'Group name')
  remove.action((name: string) => host.run(remove, (deps) => deleteGroup(deps, name)))
}

async function listGroups(deps: CliDeps): Promise<ExitCode> {
  const api = await openServer(deps)
  const { items: groups, proven } = await api.groups.list({ signal: deps.signal })
  const rows = groups.map((group) => [referenceOf(group), String(group.memberCount), timeAgo(deps, group.createdAt)])
  const none = 'No groups. Create one: muster group create NAME'
  deps.terminal.print(rows.length === 0 ? none : formatTable(deps.terminal, ['NAME', 'MEMBERS', 'CREATED'], rows))
  if (proven.length > 0) {
    deps.terminal.print(
      `\nIdentity provider groups (valid for 7 days after sign-in): ${proven.map(printable).join(', ')}`,
    )
  }
  deps.terminal.printJson({ groups, proven })
  return EXIT.done
}

async function createGroup(deps: CliDeps, name: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const group = await api.groups.create({ name }, { signal: deps.signal })
  deps.terminal.print(`Created ${printable(referenceOf(group))}. Invite people: muster group invite ${group.name}`)
  deps.terminal.printJson({ group })
  return EXIT.done
}

async function showGroup(deps: CliDeps, name: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const group = await findGroup(deps, api, name)
  const members = await api.groups.members(group.id, { signal: deps.signal })
  const rows = members.map(({ login, joinedAt }) => [
    login,
    login === group.owner ? 'owner' : 'member',
    timeAgo(deps, joinedAt),
  ])
  deps.terminal.print(`${printable(referenceOf(group))}: ${formatCount(members.length, 'member')}\n`)
  deps.terminal.print(formatTable(deps.terminal, ['NAME', 'ROLE', 'JOINED'], rows))
  deps.terminal.printJson({ group, members })
  return EXIT.done
}

/** @param person - undefined for the current user */
async function removeMember(deps: CliDeps, name: string, person: string | undefined): Promise<ExitCode> {
  const api = await openServer(deps)
  const { signal } = deps
  const group = await findGroup(deps, api, name)
  const login = person ?? (await api.accounts.session({ signal })).account.login
  await api.groups.removeMember(group.id, login, { signal })
  deps.terminal.print(`${printable(login)} is no longer in ${printable(referenceOf(group))}.`)
  deps.terminal.printJson({ groupId: group.id, login })
  return EXIT.done
}

async function deleteGroup(deps: CliDeps, name: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const group = await findGroup(deps, api, name)
  await api.groups.remove(group.id, { signal: deps.signal })
  deps.terminal.print(`Deleted ${printable(referenceOf(group))}.`)
  deps.terminal.printJson({ groupId: group.id })
  return EXIT.done
}

interface InviteOptions {
  readonly uses: number
  readonly days: number
  readonly list?: boolean
  readonly revoke?: string
}

/** `muster group invite` and `muster group join` */
function addInvitationCommands(parent: Command, host: CommandHost): void {
  const invite = parent
    .command('invite')
    .description('Create an invitation link for a group')
    .argument('<group>', 'Group name')
    .option('--uses <number>', 'Number of times the link can be used, 1 to 500', numberUpTo(500), 1)
    .option('--days <number>', 'Days until the link expires, 1 to 30', numberUpTo(30), 7)
    .option('--list', 'List active links instead')
    .option('--revoke <id>', 'Revoke a link instead')
  invite.action((name: string, options: InviteOptions) => host.run(invite, (deps) => inviteTo(deps, name, options)))

  const join = parent
    .command('join')
    .description('Join a group using an invitation link')
    .argument('<link>', 'Full invitation link ("-" for standard input)')
    .option('-y, --yes', 'Skip the confirmation prompt')
  join.action((link: string, options: { readonly yes?: boolean }) =>
    host.run(join, (deps) => joinWith(deps, link, options.yes === true)),
  )
}

async function inviteTo(deps: CliDeps, name: string, options: InviteOptions): Promise<ExitCode> {
  const api = await openServer(deps)
  const { terminal, signal } = deps
  const { id } = await findGroup(deps, api, name)
  if (options.list === true) {
    const invitations = await api.groups.invitations(id, { signal })
    const rows = invitations.map((one) => [one.id, String(one.usesLeft), formatTime(one.expiresAt)])
    terminal.print(
      rows.length === 0 ? 'No active invitation links.' : formatTable(terminal, ['ID', 'USES LEFT', 'EXPIRES'], rows),
    )
    terminal.printJson({ invitations })
    return EXIT.done
  }
  if (options.revoke !== undefined) {
    await api.groups.revokeInvitation(id, options.revoke, { signal })
    terminal.print('Invitation revoked. Existing members are not affected.')
    terminal.printJson({ invitationId: options.revoke })
    return EXIT.done
  }
  const request = { uses: options.uses, expiresInDays: options.days }
  const { token, info } = await api.groups.invite(id, request, { signal })
  const link = invitationLink(api.baseUrl, token)
  const people = info.usesLeft === 1 ? 'one person' : `${info.usesLeft} people`
  terminal.note(`This link lets ${people} join until ${formatTime(info.expiresAt)}:`)
  terminal.print(link)
  terminal.printJson({ link, invitation: info })
  return EXIT.done
}

async function joinWith(deps: CliDeps, link: string, isSure: boolean): Promise<ExitCode> {
  const text = link === STANDARD_INPUT ? (await readSecretLine(deps, link, 'link')).reveal() : link
  const token = readInvitation(text)
  if (token === undefined)
    throw new CliError('usage', 'This is not a valid invitation link', { hint: 'Pass the full link, in quotes.' })
  const api = await openServer(deps)
  const { terminal, signal } = deps
  const name = printable(referenceOf(await api.groups.previewInvitation({ token }, { signal })))
  if (!isSure && !(await terminal.confirm(`Join ${name}? Its members will see your username.`, signal))) {
    throw new CliError('declined', 'You did not join the group')
  }
  const group = await api.groups.join({ token }, { signal })
  terminal.print(`Joined ${name}.`)
  terminal.printJson({ group })
  return EXIT.done
}

function numberUpTo(max: number) {
  return (text: string): number => {
    const number = Number(text)
    if (Number.isInteger(number) && number >= 1 && number <= max) return number
    throw new InvalidArgumentError(`Expected an integer from 1 to ${max}.`)
  }
}

/** Finds a group by `OWNER/NAME`, or one of the user's own by name. @throws {CliError} not-found */
async function findGroup({ signal }: CliDeps, api: ApiClient, input: string): Promise<Group> {
  const { account } = await api.accounts.session({ signal })
  const reference = input.includes('/') ? input : referenceOf({ owner: account.login, name: input })
  const found = (await api.groups.list({ signal })).items.find((group) => referenceOf(group) === reference)
  if (found !== undefined) return found
  throw new CliError('not-found', `You are not a member of a group named "${input}"`, {
    hint: 'Run "muster group list" to see your groups.',
  })
}
