import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { findRollout } from '@muster/protocol/format/blocked-orders.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Context } from '@muster/protocol/wire/contexts/contexts.ts'
import type { PendingRollout } from '@muster/protocol/wire/machines/machines.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import { findContext, findVersion, parseContextName, plainText } from '../../contexts/stored-context.ts'
import type { CliDeps } from '../../deps.ts'
import { listMachines } from '../../machines/find-machine.ts'
import { showRollout } from '../../machines/show-blocked.ts'
import { RIGHT_LABELS } from '../../sharing/permissions.ts'
import { timeAgo } from '../../terminal/format-age.ts'
import { formatFields, formatTable } from '../../terminal/table.ts'

interface ShowOptions {
  readonly text?: boolean
  readonly passphraseFile?: string
}

/** `muster context show` */
export function addContextShow(parent: Command, host: CommandHost): void {
  const command = parent
    .command('show')
    .description('Show a context and its versions')
    .argument('<context>', 'NAME or NAME@VERSION; OWNER/NAME for a context shared with you')
    .option('--text', "Print the context's text; a sealed context is decrypted locally")
    .option('--passphrase-file <file>', 'Read the passphrase from the first line of a file ("-" for standard input)')
  command.action((name: string, options: ShowOptions) => host.run(command, (deps) => show(deps, name, options)))
}

async function show(deps: CliDeps, input: string, options: ShowOptions): Promise<ExitCode> {
  const reference = parseContextName(input)
  const api = await openServer(deps)
  if (options.text === true) {
    const version = await findVersion(deps, api, reference)
    const text = await plainText(deps, version, options.passphraseFile)
    const { body: _sealed, ...info } = version
    deps.terminal.printText(text)
    deps.terminal.printJson({ version: info, text })
    return EXIT.done
  }
  const context = await findContext(deps, api, reference)
  const all = await allItems((page) => api.contexts.listVersions(context.id, page), { signal: deps.signal })
  const versions = all.filter(({ version }) => reference.version === undefined || version === reference.version)
  deps.terminal.print(
    formatFields(deps.terminal, [
      ['name', context.name],
      ['description', context.description || undefined],
      ['owner', context.owner],
      ['you can', context.right && RIGHT_LABELS[context.right]],
      ['used by others', context.othersMachineCount ? formatCount(context.othersMachineCount, 'machine') : undefined],
      ['id', context.id],
      ['changed', timeAgo(deps, context.updatedAt)],
    ]),
  )
  const rows = versions.map((version) => [
    String(version.version),
    version.format === 'age' ? 'yes' : 'no',
    String(version.sizeBytes),
    String(version.machineCount),
    timeAgo(deps, version.createdAt),
    version.note,
  ])
  deps.terminal.print('')
  deps.terminal.print(
    formatTable(deps.terminal, ['VERSION', 'SEALED', 'BYTES', 'YOUR MACHINES', 'CREATED', 'NOTE'], rows),
  )
  const rollout = await rolloutOf(deps, api, context)
  if (rollout !== undefined) showRollout(deps.terminal, rollout, referenceOf(context))
  deps.terminal.printJson({ context, versions, rollout })
  return EXIT.done
}

/** Finds the rollout that machines are waiting for; none if the token has no access to machines. */
async function rolloutOf(deps: CliDeps, api: ApiClient, context: Context): Promise<PendingRollout | undefined> {
  try {
    return findRollout(await listMachines(deps, api), context)
  } catch (error) {
    if (error instanceof ApiError && error.code === 'scope-missing') return undefined
    throw error
  }
}
