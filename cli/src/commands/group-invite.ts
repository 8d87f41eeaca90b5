import { printable } from '@muster/protocol/encoding/printable.ts'
import { timeWords } from '@muster/protocol/format/time.ts'
import { invitationLink, readInvitation } from '@muster/protocol/wire/groups.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, InvalidArgumentError } from 'commander'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { findGroup } from '../group.ts'
import { readSecretLine } from '../passphrase.ts'
import { openServer } from '../server.ts'
import { formatTable } from '../table.ts'
import { STANDARD_INPUT } from '../text-file.ts'
import type { CliWorld } from '../world.ts'

interface InviteOptions {
  readonly uses: number
  readonly days: number
  readonly list?: boolean
  readonly revoke?: string
}

/** `muster group invite` and `muster group join` */
export function addInvitationCommands(parent: Command, host: CommandHost): void {
  const invite = parent
    .command('invite')
    .description('make a link by which people join a group of yours')
    .argument('<group>', 'name of the group')
    .option('--uses <number>', 'how many people may join with it, 1 to 500', numberUpTo(500), 1)
    .option('--days <number>', 'how long it holds, 1 to 30', numberUpTo(30), 7)
    .option('--list', 'list the links that hold instead')
    .option('--revoke <id>', 'take back one of them instead')
  invite.action((name: string, options: InviteOptions) => host.run(invite, (world) => inviteTo(world, name, options)))

  const join = parent
    .command('join')
    .description('join a group with the link that you were sent')
    .argument('<link>', 'the whole link; "-" reads it from standard input')
    .option('-y, --yes', 'do not ask')
  join.action((link: string, options: { readonly yes?: boolean }) =>
    host.run(join, (world) => joinWith(world, link, options.yes === true)),
  )
}

async function inviteTo(world: CliWorld, name: string, options: InviteOptions): Promise<ExitCode> {
  const api = await openServer(world)
  const { terminal, signal } = world
  const { id } = await findGroup(world, api, name)
  if (options.list === true) {
    const invitations = await api.groups.invitations(id, { signal })
    const rows = invitations.map((one) => [one.id, String(one.usesLeft), timeWords(one.expiresAt)])
    terminal.print(rows.length === 0 ? 'No links.' : formatTable(terminal, ['ID', 'USES LEFT', 'HOLDS UNTIL'], rows))
    terminal.printJson({ invitations })
    return EXIT.done
  }
  if (options.revoke !== undefined) {
    await api.groups.revokeInvitation(id, options.revoke, { signal })
    terminal.print('Nobody joins with this link any more. Who has joined stays.')
    terminal.printJson({ invitationId: options.revoke })
    return EXIT.done
  }
  const wish = { uses: options.uses, expiresInDays: options.days }
  const { token, info } = await api.groups.invite(id, wish, { signal })
  const link = invitationLink(api.baseUrl, token)
  const people = info.usesLeft === 1 ? 'one person' : `${info.usesLeft} people`
  terminal.note(`With this link ${people} can join until ${timeWords(info.expiresAt)}:`)
  terminal.print(link)
  terminal.printJson({ link, invitation: info })
  return EXIT.done
}

async function joinWith(world: CliWorld, link: string, isSure: boolean): Promise<ExitCode> {
  const text = link === STANDARD_INPUT ? (await readSecretLine(world, link, 'link')).reveal() : link
  const token = readInvitation(text)
  if (token === undefined)
    throw new CliError('usage', 'This is no invitation', { hint: 'Give the whole link in quotes.' })
  const api = await openServer(world)
  const { terminal, signal } = world
  const name = printable(referenceOf(await api.groups.look(token, { signal })))
  if (!isSure && !(await terminal.confirm(`Join ${name}? Its members will see your sign-in name.`, signal))) {
    throw new CliError('declined', 'Not joined')
  }
  const group = await api.groups.join(token, { signal })
  terminal.print(`You are in ${name} now.`)
  terminal.printJson({ group })
  return EXIT.done
}

function numberUpTo(most: number) {
  return (text: string): number => {
    const number = Number(text)
    if (Number.isInteger(number) && number >= 1 && number <= most) return number
    throw new InvalidArgumentError(`It must be a whole number from 1 to ${most}.`)
  }
}
