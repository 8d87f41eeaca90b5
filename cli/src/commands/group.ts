import { printable } from '@muster/protocol/encoding/printable.ts'
import { countWords } from '@muster/protocol/format/count.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { timeAgo } from '../age.ts'
import type { CommandHost } from '../command-host.ts'
import { findGroup } from '../group.ts'
import { openServer } from '../server.ts'
import { formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'
import { addInvitationCommands } from './group-invite.ts'

/** `muster group …` */
export function addGroupCommands(parent: Command, host: CommandHost): void {
  const list = parent.command('list').description('list the groups in which you are, the newest first')
  list.action(() => host.run(list, listGroups))

  const create = parent
    .command('create')
    .description('make a group')
    .argument('<name>', 'lower-case letters and digits')
  create.action((name: string) => host.run(create, (world) => createGroup(world, name)))

  const show = parent.command('show').description('show who is in a group').argument('<group>', 'NAME or OWNER/NAME')
  show.action((name: string) => host.run(show, (world) => showGroup(world, name)))

  addInvitationCommands(parent, host)

  const leave = parent.command('leave').description('leave a group of somebody else').argument('<group>', 'OWNER/NAME')
  leave.action((name: string) => host.run(leave, (world) => removeMember(world, name, undefined)))

  const expel = parent
    .command('expel')
    .description('remove somebody from a group of yours')
    .argument('<group>', 'name of the group')
    .argument('<person>', 'sign-in name of a member')
  expel.action((name: string, person: string) => host.run(expel, (world) => removeMember(world, name, person)))

  const remove = parent
    .command('delete')
    .description('delete a group; what is shared with it is no longer')
    .argument('<group>', 'name of the group')
  remove.action((name: string) => host.run(remove, (world) => deleteGroup(world, name)))
}

async function listGroups(world: CliWorld): Promise<ExitCode> {
  const api = await openServer(world)
  const { items: groups, proven } = await api.groups.list({ signal: world.signal })
  const rows = groups.map((group) => [referenceOf(group), String(group.memberCount), timeAgo(world, group.createdAt)])
  const none = 'No groups. Make one: muster group create NAME'
  world.terminal.print(rows.length === 0 ? none : formatTable(world.terminal, ['NAME', 'MEMBERS', 'CREATED'], rows))
  if (proven.length > 0) {
    world.terminal.print(`\nFrom your last sign-in, for 7 days: ${proven.map(printable).join(', ')}`)
  }
  world.terminal.printJson({ groups, proven })
  return EXIT.done
}

async function createGroup(world: CliWorld, name: string): Promise<ExitCode> {
  const api = await openServer(world)
  const group = await api.groups.create({ name }, { signal: world.signal })
  world.terminal.print(`Created ${printable(referenceOf(group))}. Invite people: muster group invite ${group.name}`)
  world.terminal.printJson({ group })
  return EXIT.done
}

async function showGroup(world: CliWorld, name: string): Promise<ExitCode> {
  const api = await openServer(world)
  const group = await findGroup(world, api, name)
  const members = await api.groups.members(group.id, { signal: world.signal })
  const rows = members.map(({ login, joinedAt }) => [
    login,
    login === group.owner ? 'owner' : 'member',
    timeAgo(world, joinedAt),
  ])
  world.terminal.print(`${printable(referenceOf(group))}: ${countWords(members.length, 'member')}\n`)
  world.terminal.print(formatTable(world.terminal, ['NAME', 'IS', 'SINCE'], rows))
  world.terminal.printJson({ group, members })
  return EXIT.done
}

/** @param person - undefined for oneself */
async function removeMember(world: CliWorld, name: string, person: string | undefined): Promise<ExitCode> {
  const api = await openServer(world)
  const { signal } = world
  const group = await findGroup(world, api, name)
  const login = person ?? (await api.accounts.session({ signal })).account.login
  await api.groups.removeMember(group.id, login, { signal })
  world.terminal.print(`${printable(login)} is no longer in ${printable(referenceOf(group))}.`)
  world.terminal.printJson({ groupId: group.id, login })
  return EXIT.done
}

async function deleteGroup(world: CliWorld, name: string): Promise<ExitCode> {
  const api = await openServer(world)
  const group = await findGroup(world, api, name)
  await api.groups.remove(group.id, { signal: world.signal })
  world.terminal.print(`Deleted ${printable(referenceOf(group))}.`)
  world.terminal.printJson({ groupId: group.id })
  return EXIT.done
}
