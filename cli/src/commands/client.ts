import { printable } from '@muster/protocol/encoding/printable.ts'
import { keysFingerprint } from '@muster/protocol/orders/keys-fingerprint.ts'
import { decodeLink } from '@muster/protocol/orders/link.ts'
import type { Client } from '@muster/protocol/wire/accounts/keyring.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { APPROVE_CLIENT_HINT, isKnownClient, openOwnerClient } from '../auth/owner-client.ts'
import { openServer } from '../auth/server.ts'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import type { CliDeps } from '../deps.ts'
import { listMachines } from '../machines/find-machine.ts'
import { timeAgo } from '../terminal/format-age.ts'
import { formatTable } from '../terminal/table.ts'

interface ConfirmOptions {
  readonly yes?: boolean
}

/** `muster client …`: manages the browsers and CLIs that an account's machines trust. */
export function addClientCommands(parent: Command, host: CommandHost): void {
  const list = parent.command('list').description('List the browsers and CLIs that your machines trust')
  list.action(() => host.run(list, showClients))

  const link = parent.command('link').description('Print a link for approving this CLI from a trusted client')
  link.action(() => host.run(link, showLink))

  const admit = parent
    .command('admit')
    .description('Trust another browser or CLI')
    .argument('<link>', 'Full link shown by the new client')
    .option('-y, --yes', 'Skip the confirmation prompt')
  admit.action((text: string, options: ConfirmOptions) => host.run(admit, (deps) => admitClient(deps, text, options)))

  const remove = parent
    .command('remove')
    .description('Stop trusting a browser or CLI')
    .argument('<name>', 'Client name or key prefix')
    .option('-y, --yes', 'Skip the confirmation prompt')
  remove.action((name: string, options: ConfirmOptions) =>
    host.run(remove, (deps) => removeClient(deps, name, options)),
  )
}

async function showClients(deps: CliDeps): Promise<ExitCode> {
  const client = await openOwnerClient(deps, await openServer(deps))
  const { clients } = client.keyring()
  const self = client.party.keys.signing
  if (!isKnownClient(client)) deps.terminal.note(`Your machines do not trust this CLI yet. ${APPROVE_CLIENT_HINT}`)
  const rows = clients.map(({ name, signing, addedAt }) => [
    signing === self ? `${name} (this one)` : name,
    signing.slice(0, 8),
    timeAgo(deps, addedAt),
  ])
  deps.terminal.print(formatTable(deps.terminal, ['NAME', 'KEY', 'ADDED'], rows))
  const fingerprint = keysFingerprint(clients)
  deps.terminal.print(`Fingerprint of these keys: ${fingerprint}`)
  deps.terminal.printJson({ fingerprint, clients: clients.map((one) => ({ ...one, isThis: one.signing === self })) })
  return EXIT.done
}

async function showLink(deps: CliDeps): Promise<ExitCode> {
  const api = await openServer(deps)
  const client = await openOwnerClient(deps, api)
  const link = `${api.baseUrl}/settings#client=${client.link()}`
  const isKnown = isKnownClient(client)
  deps.terminal.note(
    isKnown
      ? 'Your machines and cloud agents already trust this CLI, including with --via.'
      : 'Open this link in a browser that your machines trust. Nobody else can use it.',
  )
  deps.terminal.print(link)
  deps.terminal.printJson({ link, isKnown })
  return EXIT.done
}

async function admitClient(deps: CliDeps, text: string, options: ConfirmOptions): Promise<ExitCode> {
  const newcomer = decodeLink(text.slice(text.lastIndexOf('=') + 1).trim())
  const client = await openOwnerClient(deps, await openServer(deps))
  const name = printable(newcomer.name)
  deps.terminal.note(
    `"${name}" will be able to change all your machines. Only continue if you created this link yourself.`,
  )
  await confirmOrFail(deps, options, `Trust "${name}"?`)
  await client.admit(newcomer, deps.signal)
  deps.terminal.print(`Your machines now trust "${name}".`)
  deps.terminal.printJson({ name: newcomer.name, signing: newcomer.signing, isKnown: true })
  return EXIT.done
}

async function removeClient(deps: CliDeps, reference: string, options: ConfirmOptions): Promise<ExitCode> {
  const api = await openServer(deps)
  const client = await openOwnerClient(deps, api)
  const found = findClient(client.keyring().clients, reference)
  const isSelf = found.signing === client.party.keys.signing
  if (isSelf) {
    throw new CliError('usage', 'This CLI cannot remove itself', {
      hint: 'Remove it under Settings in a browser that your machines trust.',
    })
  }
  await confirmOrFail(deps, options, `Stop trusting "${printable(found.name)}"?`)
  await client.remove(found.signing, await listMachines(deps, api), deps.signal)
  deps.terminal.print(`Your machines no longer trust "${printable(found.name)}".`)
  deps.terminal.printJson({ name: found.name, signing: found.signing, isKnown: false })
  return EXIT.done
}

function findClient(clients: readonly Client[], reference: string): Client {
  const found = clients.filter(({ name, signing }) => name === reference || signing.startsWith(reference))
  const [first, second] = found
  if (first === undefined) {
    throw new CliError('not-found', `No browser or CLI is named "${reference}"`, {
      hint: 'Run "muster client list" to see trusted clients.',
    })
  }
  if (second !== undefined) {
    const keys = found.map(({ signing }) => signing.slice(0, 8)).join(', ')
    throw new CliError('usage', `Multiple clients are named "${reference}"`, { hint: `Specify one by key: ${keys}` })
  }
  return first
}

async function confirmOrFail(deps: CliDeps, options: ConfirmOptions, prompt: string): Promise<void> {
  if (options.yes === true || (await deps.terminal.confirm(prompt, deps.signal))) return
  throw new CliError('declined', 'Nothing was changed')
}
