import { formatReviewedList, type ReviewedList } from '@muster/clusters/deploy/access-lists.ts'
import {
  admitClient,
  formatPairedMachines,
  formatRemainingAccess,
  linkWith,
  removeClient,
  reviewRemoval,
  rotateSecrets,
  syncClusters,
} from '@muster/clusters/deploy/sync-clusters.ts'
import { revokeOnGateways, trustOnGateways } from '@muster/gateway/access/authorize-clients.ts'
import { listGatewaysOf } from '@muster/gateway/access/gateway-records.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { createClientKey } from '@muster/protocol/orders/client-key.ts'
import { formatKeyringPin } from '@muster/protocol/orders/keyring-pin.ts'
import { keysFingerprint } from '@muster/protocol/orders/keys-fingerprint.ts'
import { decodeLink } from '@muster/protocol/orders/link.ts'
import type { Client } from '@muster/protocol/wire/accounts/keyring.ts'
import { DisplayName } from '@muster/protocol/wire/common.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Command } from 'commander'
import { Value } from 'typebox/value'
import { addConfirmation, type Confirmation, inConfirmedSession } from '../auth/confirmed-session.ts'
import {
  APPROVE_CLIENT_HINT,
  openClientOfKey,
  openOwnerClient,
  openReadingClient,
  openStoredClient,
  readClientKey,
} from '../auth/owner-client.ts'
import { readSecretLine } from '../auth/read-secret.ts'
import { reportSync, signingOptions } from '../auth/report-sync.ts'
import { openServer } from '../auth/server.ts'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import type { CliDeps } from '../deps.ts'
import { requireNewFile, writeNewFile } from '../files/new-file.ts'
import { gatewayDeps } from '../gateway/gateway-deps.ts'
import { timeAgo } from '../terminal/format-age.ts'
import { formatTable } from '../terminal/table.ts'
import type { ApproveOptions } from './approve-sign-in.ts'
import { approveSignIn } from './approve-sign-in.ts'

interface ConfirmOptions {
  readonly yes?: boolean
}

interface RemoveOptions extends ConfirmOptions {
  readonly keepOthers?: boolean
  readonly rotateSecrets?: boolean
  readonly suspendGuests?: boolean
}

const EXPORT_HELP = `
Examples:
  muster device export desktop.muster    # Gives another computer your account, gateways and clusters
  muster device export --new-key ci ci.key   # Give it to the job as MUSTER_CLIENT_KEY, along with MUSTER_TOKEN
  muster device export --new-key recovery    # Print it, and keep it offline for "muster device import --recovery-key"

The key is shown only once. Together with a token or your password, it can change all your machines and clusters.`

const RESET_HELP = `
Use this only if you have no linked device and no recovery key. It changes what the coordinator lists, which convinces no
cloud agent or machine: each of them needs a command on its own host afterward. On your gateways, it is run for you.`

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

  const remove = parent
    .command('remove')
    .description('Stop trusting a browser, CLI or key')
    .argument('<name>', 'Device name or key prefix')
    .option('--rotate-secrets', 'Also replace the secrets of all running clusters')
    .option(
      '--keep-others',
      'With --yes and --rotate-secrets, keep the devices that it linked, guests and co-administrators',
    )
    .option('--suspend-guests', 'Do not re-sign its access lists of clouds')
    .option('-y, --yes', 'Skip the confirmation prompts')
  remove.action((name: string, options: RemoveOptions) => host.run(remove, (deps) => removeByName(deps, name, options)))

  const sync = parent.command('sync').description('Update your clusters after a device was linked or removed')
  sync.action(() => host.run(sync, syncAll))
  addRecoveryCommands(parent, host)
}

function addRecoveryCommands(parent: Command, host: CommandHost): void {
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
        : (await import('../up/access-file.ts')).exportAccess(deps, requireFile(file)),
    ),
  )

  const importing = parent
    .command('import')
    .description('Link this computer with a file or key from "muster device export"')
    .argument('[file]', 'The file ("-" for standard input)')
    .option('--recovery-key', 'Use a recovery key; without a file, you are prompted for it')
  importing.action((file: string | undefined, { recoveryKey }: { readonly recoveryKey?: boolean }) =>
    host.run(importing, async (deps) =>
      recoveryKey === true
        ? recoverWithKey(deps, file)
        : (await import('../up/access-file.ts')).importAccess(deps, requireFile(file)),
    ),
  )

  const reset = parent
    .command('reset')
    .description('Start a new list of devices after losing all of them')
    .option('-y, --yes', 'Skip the confirmation prompt')
    .addHelpText('after', RESET_HELP)
  addConfirmation(reset)
  reset.action((options: ConfirmOptions & Confirmation) => host.run(reset, (deps) => resetKeyring(deps, options)))
}

async function showClients(deps: CliDeps): Promise<ExitCode> {
  const client = await openReadingClient(deps, await openServer(deps))
  const isKnown = await client.synchronize(deps.signal)
  const { clients } = client.keyring()
  const self = client.party.keys.signing
  if (!isKnown) {
    deps.terminal.note(
      `This CLI is not linked to your account yet, so it lists only itself. ${APPROVE_CLIENT_HINT} With a recovery key, run "muster device import --recovery-key".`,
    )
  }
  const rows = clients.map(({ name, signing, addedAt }) => [
    signing === self ? `${name} (this one)` : name,
    signing.slice(0, 8),
    timeAgo(deps, addedAt),
  ])
  deps.terminal.print(formatTable(deps.terminal, ['NAME', 'KEY', 'ADDED'], rows))
  const fingerprint = keysFingerprint(clients)
  deps.terminal.print(`Fingerprint of these keys: ${fingerprint}`)
  const pin = isKnown ? formatKeyringPin(client.keyring()) : undefined
  if (pin !== undefined) deps.terminal.note(`For "muster-cloud-agent trust":\n${pin}`)
  const listed = clients.map((one) => ({ ...one, isThis: one.signing === self }))
  deps.terminal.printJson({ fingerprint, pin, clients: listed })
  return EXIT.done
}

async function showLink(deps: CliDeps): Promise<ExitCode> {
  const api = await openServer(deps)
  const client = await openStoredClient(deps, api)
  const isKnown = await client.synchronize(deps.signal)
  const link = `${api.baseUrl}/settings#client=${client.link()}`
  deps.terminal.note(
    isKnown
      ? 'Your machines and cloud agents already trust this CLI. You do not need to open the link below.'
      : 'Open this link in a browser that is already linked, or pass it to "muster device link" on a linked CLI. If you have neither, run "muster device import --recovery-key" with your recovery key, or else "muster device reset".',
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
  deps.terminal.printJson({
    name: newcomer.name,
    signing: newcomer.signing,
    isKnown: true,
    ...reportSync(deps, results),
  })
  return EXIT.done
}

async function removeByName(deps: CliDeps, reference: string, options: RemoveOptions): Promise<ExitCode> {
  const { terminal, signal } = deps
  const client = await openOwnerClient(deps, await openServer(deps))
  const { name: listed, signing } = findClient(client.requireAdmitted().clients, reference)
  if (signing === client.party.keys.signing) {
    throw new CliError('usage', 'This CLI cannot remove itself', {
      hint: 'Remove it under Settings in a browser that your machines trust.',
    })
  }
  const name = printable(listed)
  const review = await reviewRemoval(client, signing, { signal })
  const { lastChanged } = review
  if (lastChanged.length > 0) {
    terminal.note(
      `"${name}" made the latest change to ${lastChanged.join(', ')}. That change stays in effect. If it was not you, deploy your own file again.`,
    )
  }
  const remaining = formatRemainingAccess(review)
  // Rotating secrets suggests a theft, and with --yes nobody reads the review in time.
  const isUnreviewed = options.rotateSecrets === true && options.yes === true && options.keepOthers !== true
  if (remaining !== undefined && isUnreviewed) {
    throw new CliError('usage', printable(remaining), {
      hint: 'Nothing was changed. Use "muster device remove NAME" and "muster unshare cluster CLUSTER USER", or add --keep-others if you trust them all.',
    })
  }
  if (remaining !== undefined) terminal.warn(printable(remaining))
  const paired = formatPairedMachines(review)
  if (paired !== undefined) terminal.note(printable(paired))
  const approved = await approveLists(deps, review.accessLists, options, isUnreviewed)
  await confirmOrFail(deps, options, `Stop trusting "${name}"?`)
  const { clusters: results, accessLists } = await removeClient(client, signing, approved, signingOptions(deps))
  terminal.print(`Your machines no longer trust "${name}".`)
  await revokeOnGateways(gatewayDeps(deps), client)
  const report = reportSync(deps, results)
  const lists = reportSync(deps, accessLists, 'Re-signed')
  const rotated = results.length > 0 ? await rotateIfConfirmed(deps, client, options) : []
  terminal.printJson({ name: listed, signing, isKnown: false, lastChanged, ...report, accessLists: lists, rotated })
  return EXIT.done
}

/** Shows the access lists that the leaving client has signed. @returns those to sign again */
async function approveLists(
  { terminal, signal }: CliDeps,
  lists: readonly ReviewedList[],
  options: RemoveOptions,
  isUnreviewed: boolean,
): Promise<readonly ReviewedList[]> {
  if (lists.length === 0) return []
  terminal.note('It signed these access lists. If it was stolen, it may have added users or raised their limits:')
  for (const list of lists) terminal.note(`  ${printable(formatReviewedList(list))}`)
  if (options.suspendGuests === true) return []
  if (lists.every(({ grants }) => grants.length === 0)) return lists
  if (isUnreviewed) {
    throw new CliError('usage', 'These access lists need your review', {
      hint: 'Nothing was changed. Add --keep-others to keep these users, or --suspend-guests to suspend the lists.',
    })
  }
  const prompt = 'Keep these users? Otherwise the lists are suspended until you sign them again.'
  return options.yes === true || (await terminal.confirm(prompt, signal)) ? lists : []
}

/** @returns the names of the clusters that have new secrets */
async function rotateIfConfirmed(
  deps: CliDeps,
  client: OwnerClient,
  options: RemoveOptions,
): Promise<readonly string[]> {
  const { terminal, signal } = deps
  const prompt =
    'It could read the secrets of your clusters. Replace them now? Machines will apply their contexts again.'
  const mayPrompt = terminal.isInteractive && options.yes !== true
  if (options.rotateSecrets !== true && !(mayPrompt && (await terminal.confirm(prompt, signal)))) {
    terminal.note('It could read the secrets of your clusters. To replace them: muster up FILE --rotate-secrets')
    return []
  }
  return reportSync(deps, await rotateSecrets(client, signingOptions(deps)), 'Replaced the secrets of').updated
}

async function syncAll(deps: CliDeps): Promise<ExitCode> {
  const client = await openOwnerClient(deps, await openServer(deps))
  const report = reportSync(deps, await syncClusters(client, signingOptions(deps)))
  await revokeOnGateways(gatewayDeps(deps), client)
  if (report.failed.length === 0) deps.terminal.print('All your clusters are up to date with your devices.')
  deps.terminal.printJson(report)
  return report.failed.length === 0 ? EXIT.done : EXIT.failed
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

async function recoverWithKey(deps: CliDeps, keyFile: string | undefined): Promise<ExitCode> {
  const api = await openServer(deps)
  const client = await openStoredClient(deps, api)
  if (await client.synchronize(deps.signal)) return reportLinked(deps)
  const key =
    keyFile === undefined
      ? ((await readClientKey(deps)) ??
        (await deps.terminal.promptHidden('Client key: ', deps.signal, 'a file name, or "-"')))
      : await readSecretLine(deps, keyFile, 'client key')
  const results = await linkWith(await openClientOfKey(deps, api, key), client, signingOptions(deps))
  deps.terminal.print('This CLI is now linked. Remove the devices that you lost with "muster device remove".')
  deps.terminal.printJson({ isKnown: true, ...reportSync(deps, results) })
  return EXIT.done
}

async function resetKeyring(deps: CliDeps, options: ConfirmOptions & Confirmation): Promise<ExitCode> {
  const { terminal, signal } = deps
  const client = await openStoredClient(deps, await openServer(deps))
  if (await client.synchronize(signal)) {
    // Completes a reset that did not reach every gateway.
    await trustOnGateways(gatewayDeps(deps), client)
    return reportLinked(deps)
  }
  const kept = client.isLinked() ? client.keyring().clients.map(({ name }) => printable(name)) : ['this CLI']
  terminal.note(
    `Only these devices will be listed: ${kept.join(', ')}. If you have a recovery key, use "muster device import --recovery-key" instead.`,
  )
  await confirmOrFail(deps, options, 'Replace the list of devices?')
  await inConfirmedSession(deps, options, 'replace your list of devices', (api) => client.reset(api, signal))
  const pin = formatKeyringPin(client.keyring())
  terminal.print(
    ['The list was replaced. What remains to be done:', ...(await listResetSteps(deps, client, pin))].join('\n'),
  )
  await trustOnGateways(gatewayDeps(deps), client)
  terminal.printJson({ isKnown: true, pin })
  return EXIT.done
}

/** The steps that apply to this account. What its token may not list is assumed to exist. */
async function listResetSteps(deps: CliDeps, { api }: OwnerClient, pin: string): Promise<readonly string[]> {
  const call = { signal: deps.signal }
  const unknown = (error: unknown) => {
    if (!(error instanceof ApiError)) throw error
    return undefined
  }
  const clouds = await allItems((page) => api.clouds.list(page), call).catch(unknown)
  const machines = await api.machines.list(call).catch(unknown)
  const gateways = await listGatewaysOf(deps, api.baseUrl)
  const hasOtherAgent = clouds?.some(({ gateway }) => !gateways.some(({ id }) => id === gateway?.id)) ?? true
  const isSharing = clouds?.some(({ owner, report }) => owner === undefined && (report?.access ?? 0) > 0) ?? true
  return [
    hasOtherAgent && `  On the host of each cloud agent:  muster-cloud-agent trust ${pin}`,
    '  For each cluster:                 muster up FILE --force',
    isSharing &&
      '  For each cloud that you share:    muster share cloud CLOUD   (review it, then add --renew within an hour)',
    machines?.items.length !== 0 && '  On each paired machine:           muster-agent pair --add',
  ].filter((step) => step !== false)
}

function reportLinked({ terminal }: CliDeps): ExitCode {
  terminal.print('This CLI is already linked. Nothing was changed.')
  terminal.printJson({ isKnown: true })
  return EXIT.done
}

function findClient(clients: readonly Client[], reference: string): Client {
  const found = clients.filter(({ name, signing }) => name === reference || signing.startsWith(reference))
  const [first, second] = found
  if (first === undefined) {
    throw new CliError('not-found', `No browser or CLI is named "${reference}"`, {
      hint: 'Run "muster device list" to see trusted devices.',
    })
  }
  if (second !== undefined) {
    const keys = found.map(({ signing }) => signing.slice(0, 8)).join(', ')
    throw new CliError('usage', `Multiple devices are named "${reference}"`, { hint: `Specify one by key: ${keys}` })
  }
  return first
}

async function confirmOrFail(deps: CliDeps, options: ConfirmOptions, prompt: string): Promise<void> {
  if (options.yes === true || (await deps.terminal.confirm(prompt, deps.signal))) return
  throw new CliError('declined', 'Nothing was changed')
}
