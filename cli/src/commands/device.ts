import { admitClient, syncClusters } from '@muster/clusters/devices/sync-clusters.ts'
import { listGatewaysOf } from '@muster/gateway/access/gateway-records.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { createClientKey } from '@muster/protocol/orders/client-key.ts'
import { formatKeyringPin } from '@muster/protocol/orders/keyring-pin.ts'
import { keysFingerprint } from '@muster/protocol/orders/keys-fingerprint.ts'
import { decodeLink } from '@muster/protocol/orders/link.ts'
import type { Client } from '@muster/protocol/wire/accounts/keyring.ts'
import { DisplayName } from '@muster/protocol/wire/common.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import { Value } from 'typebox/value'
import { addConfirmation } from '../auth/confirmed-session.ts'
import { APPROVE_CLIENT_HINT, openLinkableClient, openOwnerClient, openReadingClient } from '../auth/owner-client.ts'
import { reportSync, signingOptions } from '../auth/report-sync.ts'
import { openServer } from '../auth/server.ts'
import type { CommandHost } from '../command-host.ts'
import type { CliDeps } from '../deps.ts'
import { listFormerDevices } from '../devices/former-devices.ts'
import type { RecoverFlags } from '../devices/recover.ts'
import type { RemoveFlags } from '../devices/remove-device.ts'
import { requireNewFile, writeNewFile } from '../files/new-file.ts'
import { timeAgo } from '../terminal/format-age.ts'
import { formatTable } from '../terminal/table.ts'
import type { ApproveOptions } from './approve-sign-in.ts'
import { approveSignIn } from './approve-sign-in.ts'
import { addAccountFlags } from './up.ts'

interface ConfirmOptions {
  readonly yes?: boolean
}

const EXPORT_HELP = `
Examples:
  muster device export desktop.muster        # Links one computer to your account, gateways and clusters
  muster device export --new-key ci ci.key   # Give it to the job as MUSTER_CLIENT_KEY, along with MUSTER_TOKEN
  muster device export --new-key recovery    # Print it, and keep it offline for "muster device recover --recovery-key"

A key is shown only once. Together with a token or your password, it can change all your machines and clusters.`

const REMOVE_HELP = `
Examples:
  muster device remove "muster on laptop"                   # Shows the plan, and asks whom you recognize
  muster device remove "muster on laptop" --keep all --yes  # The same in a script

It always assumes that the device was stolen: its keys, tokens and connections end, and your clusters and gateways get new
secrets. If the command is interrupted, run it again.`

const RECOVER_HELP = `
Examples:
  muster device recover --cloud site --gateway ID                # With only the credentials of your cloud
  muster device recover --server https://muster.example.org --recovery-key   # At a team's coordinator

Use this if you have no linked device left. It links this computer, and removes all the others as "muster device remove"
does. If a step needs a shell on another host, it prints that step and waits. If it is interrupted, run it again.`

const KEEP_OPTION = [
  '--keep <names>',
  'Whom you recognize on its list: "all", "none", or names separated by commas',
] as const

/** `muster device …`: manages the browsers, CLIs and keys that can change an account's machines and clusters. */
export function addDeviceCommands(parent: Command, host: CommandHost): void {
  const list = parent.command('list').description('List the browsers, CLIs and keys that are linked to your account')
  list.action(() => host.run(list, showClients))

  const link = parent
    .command('link')
    .description('Print this CLI’s link, or approve the link or sign-in code of another device')
    .argument('[link]', 'Link or eight-letter code that the other device shows')
    .option('--password-stdin', 'Read your password, which a sign-in requires, from standard input')
    .option('-y, --yes', 'Skip the confirmation prompt')
  link.action((text: string | undefined, options: ApproveOptions) =>
    host.run(link, (deps) => {
      if (text === undefined) return showLink(deps)
      return isSignInRequest(text) ? approveSignIn(deps, text, options) : admitLink(deps, text, options)
    }),
  )

  addFileCommands(parent, host)

  const remove = parent
    .command('remove')
    .description('Lock out a browser, CLI or key, and replace the secrets that it could read')
    .argument('[name]', 'Device name or key prefix; leave it out to finish or check the latest removal')
    .option(...KEEP_OPTION)
    .option('-y, --yes', 'Skip the confirmation prompt')
    .addHelpText('after', REMOVE_HELP)
  addConfirmation(remove)
  // The drivers are imported lazily, to keep them out of startup.
  remove.action((name: string | undefined, flags: RemoveFlags) =>
    host.run(remove, async (deps) => (await import('../devices/remove-device.ts')).removeDevice(deps, name, flags)),
  )

  const recover = parent
    .command('recover')
    .description('Get your clusters back after losing all devices')
    .option('--recovery-key [file]', 'Use your recovery key; without a file, you are prompted for it')
    .option('--cloud <name>', 'The cloud of your gateway')
  addAccountFlags(recover)
  recover
    .option('--copy-credentials', 'Let the gateway have your own credential if the cloud can issue no other')
    .option(...KEEP_OPTION)
    .option('-y, --yes', 'Skip the confirmation prompts')
    .addHelpText('after', RECOVER_HELP)
  addConfirmation(recover)
  recover.action((flags: RecoverFlags) =>
    host.run(recover, async (deps) => (await import('../devices/recover.ts')).recoverAccount(deps, flags)),
  )
}

function addFileCommands(parent: Command, host: CommandHost): void {
  const exporting = parent
    .command('export')
    .description('Write a file that links another computer, or create a key for CI or recovery')
    .argument('[file]', 'A new file, readable only by you')
    .option('--new-key <name>', 'Create only a client key with this name; without a file, it is printed')
    .addHelpText('after', EXPORT_HELP)
  exporting.action((file: string | undefined, { newKey }: { readonly newKey?: string }) =>
    host.run(exporting, async (deps) =>
      newKey !== undefined
        ? createKey(deps, newKey, file)
        : (await import('../devices/linking-file.ts')).exportAccess(deps, requireFile(file)),
    ),
  )

  const importing = parent
    .command('import')
    .description('Link this computer with a file from "muster device export"')
    .argument('<file>', 'The file ("-" for standard input)')
  importing.action((file: string) =>
    host.run(importing, async (deps) => (await import('../devices/linking-file.ts')).importAccess(deps, file)),
  )
}

async function showClients(deps: CliDeps): Promise<ExitCode> {
  const { terminal } = deps
  const api = await openServer(deps).catch(async (error: unknown) => {
    const isDown = error instanceof CliError && error.code === 'no-server' && (await listFormerDevices(deps)).length > 0
    if (!isDown) throw error
    return undefined
  })
  const client = api && (await openReadingClient(deps, api))
  const isKnown = await client?.synchronize(deps.signal)
  const { clients = [], removal } = client?.keyring() ?? {}
  const self = client?.party.keys.signing
  if (isKnown === false) {
    terminal.note(
      `This CLI is not linked to your account yet, so this list may be incomplete or outdated. ${APPROVE_CLIENT_HINT} If you have lost all devices, run "muster device recover".`,
    )
  }
  const former = (await listFormerDevices(deps)).filter(({ name }) => !clients.some((one) => one.name === name))
  const remarkOf = (one: Client) => {
    if (one.signing === self) return ' (this one)'
    if (former.includes(one)) return ' (before "muster down")'
    return one.kind === 'file' ? ' (unused linking file)' : ''
  }
  const rows = [...clients, ...former].map((one) => [
    one.name + remarkOf(one),
    one.signing.slice(0, 8),
    timeAgo(deps, one.addedAt),
  ])
  terminal.print(formatTable(terminal, ['NAME', 'KEY', 'ADDED'], rows))
  const fingerprint = client && keysFingerprint(clients)
  if (fingerprint !== undefined) terminal.print(`Fingerprint of these keys: ${fingerprint}`)
  const pin = isKnown === true && client !== undefined ? formatKeyringPin(client.keyring()) : undefined
  if (pin !== undefined) terminal.note(`For "muster-cloud-agent trust":\n${pin}`)
  if (removal?.isFinished === false)
    terminal.warn(
      printable(`the removal of ${removal.names.join(', ')} is not finished. To finish it, run: muster device remove`),
    )
  const listed = clients.map((one) => ({ ...one, isThis: one.signing === self }))
  terminal.printJson({ fingerprint, pin, clients: listed, former, removal })
  return EXIT.done
}

async function showLink(deps: CliDeps): Promise<ExitCode> {
  const api = await openServer(deps)
  const client = await openLinkableClient(deps, api)
  const isKnown = await client.synchronize(deps.signal)
  const link = `${api.baseUrl}/settings#client=${client.link()}`
  deps.terminal.note(
    isKnown
      ? 'Your machines and cloud agents already trust this CLI. You do not need to open the link below.'
      : 'Open this link in a browser that is already linked, or pass it to "muster device link" on a linked CLI. If you have neither, run "muster device recover".',
  )
  deps.terminal.print(link)
  deps.terminal.printJson({ link, isKnown })
  return EXIT.done
}

/** Whether this is a sign-in code or a link with one, as opposed to the keys of a device that is already signed in. */
function isSignInRequest(text: string): boolean {
  return URL.parse(text)?.searchParams.has('code') ?? /^[a-z]{4}[- ]?[a-z]{4}$/i.test(text.trim())
}

/** @throws {CliError} usage */
function requireFile(file: string | undefined): string {
  if (file !== undefined) return file
  throw new CliError('usage', 'The file name is missing', { hint: 'Name a file, or use a key instead; see --help.' })
}

async function admitLink(deps: CliDeps, text: string, options: ConfirmOptions): Promise<ExitCode> {
  const newcomer = decodeLink(text.slice(text.lastIndexOf('=') + 1).trim())
  const client = await openOwnerClient(deps, await openServer(deps))
  client.requireAdmitted()
  const name = printable(newcomer.name)
  deps.terminal.note(
    `"${name}" will be able to change all your machines and clusters, and to read their secrets. Only continue if you created this link yourself.`,
  )
  await confirmOrFail(deps, options, `Trust "${name}"?`)
  const results = await admitClient(client, newcomer, signingOptions(deps))
  deps.terminal.print(`Your machines now trust "${name}".`)
  if ((await listGatewaysOf(deps, client.api.baseUrl)).length > 0)
    deps.terminal.note(
      'If it is a computer, link it with "muster device export FILE" too, which includes your gateways.',
    )
  deps.terminal.printJson({
    name: newcomer.name,
    signing: newcomer.signing,
    isKnown: true,
    ...reportSync(deps, results),
  })
  return EXIT.done
}

async function createKey(deps: CliDeps, name: string, out: string | undefined): Promise<ExitCode> {
  if (!Value.Check(DisplayName, name)) throw new CliError('usage', `"${printable(name)}" is not a valid name`)
  requireNewFile(out)
  const client = await openOwnerClient(deps, await openServer(deps))
  const key = (await createClientKey(client, { name, now: () => isoTime(deps.clock.now()) }, deps.signal)).reveal()
  if (out === undefined) deps.terminal.print(key)
  else await writeNewFile(out, `${key}\n`)
  deps.terminal.note(
    `Created the client key "${name}". ${out === undefined ? 'It is shown only once.' : `It is in ${out}.`}`,
  )
  const report = reportSync(deps, await syncClusters(client, signingOptions(deps)))
  deps.terminal.printJson({ name, ...(out === undefined ? { key } : { file: out }), ...report })
  return EXIT.done
}

async function confirmOrFail(deps: CliDeps, options: ConfirmOptions, prompt: string): Promise<void> {
  if (options.yes === true || (await deps.terminal.confirm(prompt, deps.signal))) return
  throw new CliError('declined', 'Nothing was changed')
}
