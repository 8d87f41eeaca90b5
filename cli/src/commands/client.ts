import { printable } from '@muster/protocol/encoding/printable.ts'
import { decodeLink } from '@muster/protocol/orders/link.ts'
import type { Client } from '@muster/protocol/wire/keyring.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { timeAgo } from '../age.ts'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { listMachines } from '../machine.ts'
import { isKnownClient, LET_IT_IN, openOwnerClient } from '../owner-client.ts'
import { openServer } from '../server.ts'
import { formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'

interface ConfirmOptions {
  readonly yes?: boolean
}

/** `muster client …`: which browsers and command lines the machines of an account obey. */
export function addClientCommands(parent: Command, host: CommandHost): void {
  const list = parent.command('list').description('list the browsers and command lines that your machines obey')
  list.action(() => host.run(list, showClients))

  const link = parent
    .command('link')
    .description('show the link with which a known browser or command line lets this one in')
  link.action(() => host.run(link, showLink))

  const admit = parent
    .command('admit')
    .description('let in the browser or command line that shows a link')
    .argument('<link>', 'the whole link')
    .option('-y, --yes', 'do not ask')
  admit.action((text: string, options: ConfirmOptions) => host.run(admit, (world) => admitClient(world, text, options)))

  const remove = parent
    .command('remove')
    .description('let machines no longer obey a browser or command line')
    .argument('<name>', 'its name, or the beginning of its key')
    .option('-y, --yes', 'do not ask')
  remove.action((name: string, options: ConfirmOptions) =>
    host.run(remove, (world) => removeClient(world, name, options)),
  )
}

async function showClients(world: CliWorld): Promise<ExitCode> {
  const client = await openOwnerClient(world, await openServer(world))
  const { clients } = client.keyring()
  const self = client.party.keys.signing
  if (!isKnownClient(client)) world.terminal.note(`Your machines do not obey this command line yet. ${LET_IT_IN}`)
  const rows = clients.map(({ name, signing, addedAt }) => [
    signing === self ? `${name} (this one)` : name,
    signing.slice(0, 8),
    timeAgo(world, addedAt),
  ])
  world.terminal.print(formatTable(world.terminal, ['NAME', 'KEY', 'ADDED'], rows))
  world.terminal.printJson({ clients: clients.map((one) => ({ ...one, isThis: one.signing === self })) })
  return EXIT.done
}

async function showLink(world: CliWorld): Promise<ExitCode> {
  const api = await openServer(world)
  const client = await openOwnerClient(world, api)
  const link = `${api.baseUrl}/settings#client=${client.link()}`
  const isKnown = isKnownClient(client)
  world.terminal.note(
    isKnown
      ? 'Your machines and cloud agents obey this command line, also with --via. Nothing more is to be done.'
      : 'Open this link in a browser that your machines obey. Nobody else can use it.',
  )
  world.terminal.print(link)
  world.terminal.printJson({ link, isKnown })
  return EXIT.done
}

async function admitClient(world: CliWorld, text: string, options: ConfirmOptions): Promise<ExitCode> {
  const newcomer = decodeLink(text.slice(text.lastIndexOf('=') + 1).trim())
  const client = await openOwnerClient(world, await openServer(world))
  const name = printable(newcomer.name)
  world.terminal.note(`"${name}" will be able to change all your machines. Only continue if this link is your own.`)
  await agree(world, options, `Let "${name}" in?`)
  await client.admit(newcomer, world.signal)
  world.terminal.print(`Your machines obey "${name}" now.`)
  world.terminal.printJson({ name: newcomer.name, signing: newcomer.signing, isKnown: true })
  return EXIT.done
}

async function removeClient(world: CliWorld, wanted: string, options: ConfirmOptions): Promise<ExitCode> {
  const api = await openServer(world)
  const client = await openOwnerClient(world, api)
  const found = findClient(client.keyring().clients, wanted)
  const isSelf = found.signing === client.party.keys.signing
  if (isSelf) {
    throw new CliError('usage', 'This command line cannot remove itself', {
      hint: 'Remove it in a browser that your machines obey (Settings).',
    })
  }
  await agree(world, options, `Let your machines no longer obey "${printable(found.name)}"?`)
  await client.remove(found.signing, await listMachines(world, api), world.signal)
  world.terminal.print(`Your machines no longer obey "${printable(found.name)}".`)
  world.terminal.printJson({ name: found.name, signing: found.signing, isKnown: false })
  return EXIT.done
}

function findClient(clients: readonly Client[], wanted: string): Client {
  const found = clients.filter(({ name, signing }) => name === wanted || signing.startsWith(wanted))
  const [first, second] = found
  if (first === undefined) {
    throw new CliError('not-found', `No browser or command line is named "${wanted}"`, {
      hint: 'See them with "muster client list".',
    })
  }
  if (second !== undefined) {
    const keys = found.map(({ signing }) => signing.slice(0, 8)).join(', ')
    throw new CliError('usage', `Several are named "${wanted}"`, { hint: `Use a key: ${keys}` })
  }
  return first
}

async function agree(world: CliWorld, options: ConfirmOptions, question: string): Promise<void> {
  if (options.yes === true || (await world.terminal.confirm(question, world.signal))) return
  throw new CliError('declined', 'Nothing was changed')
}
