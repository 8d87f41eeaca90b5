import { open, rm, writeFile } from 'node:fs/promises'
import { allItems } from '@muster/protocol/api/paging.ts'
import { CHECK_LABELS, formatVersions } from '@muster/protocol/format/system-status.ts'
import type { AuditLogQuery } from '@muster/protocol/wire/coordinator/administration.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, Option } from 'commander'
import { openServer } from '../auth/server.ts'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import type { CliDeps } from '../deps.ts'
import { timeAgo } from '../terminal/format-age.ts'
import { formatTable } from '../terminal/table.ts'
import { dayFrom } from './cluster/cost.ts'

/** `muster admin status`, `clouds` and `audit` */
export function addSystemCommands(parent: Command, host: CommandHost): void {
  const status = parent.command('status').description('Show the coordinator’s health and the versions in use')
  status.action(() => host.run(status, showStatus))

  const clouds = parent.command('clouds').description('List the status of all clouds, newest first')
  clouds.action(() => host.run(clouds, listClouds))

  const audit = parent
    .command('audit')
    .description('Export the audit log of all accounts')
    .argument('<file>', 'File to create')
    .option('--since <day>', 'First day to include, such as 2026-01-31 (UTC)', dayFrom)
    .addOption(new Option('--format <format>', 'File format').choices(['csv', 'jsonl']).default('csv'))
  audit.action((file: string, query: AuditLogQuery) => host.run(audit, (deps) => saveAuditLog(deps, file, query)))
}

async function showStatus(deps: CliDeps): Promise<ExitCode> {
  const { terminal, signal } = deps
  const status = await (await openServer(deps)).administration.status({ signal })
  const checks = status.checks.map(({ name, isOk, detail }) => [CHECK_LABELS[name], isOk ? 'ok' : 'failing', detail])
  terminal.print(formatTable(terminal, ['CHECK', 'STATE', 'DETAIL'], checks))
  terminal.print('')
  terminal.print(formatTable(terminal, ['COMPONENT', 'VERSION'], formatVersions(status)))
  terminal.printJson(status)
  return status.checks.every(({ isOk }) => isOk) ? EXIT.done : EXIT.failed
}

async function listClouds(deps: CliDeps): Promise<ExitCode> {
  const { administration } = await openServer(deps)
  const clouds = await allItems((page) => administration.clouds(page), { signal: deps.signal })
  const rows = clouds.map((cloud) => [
    cloud.id,
    cloud.owner,
    [cloud.state, ...(cloud.problems ?? [])].join(', '),
    cloud.driver ?? '',
    String(cloud.machines ?? ''),
    cloud.agentVersion ?? '',
    cloud.seenAt === undefined ? 'never' : timeAgo(deps, cloud.seenAt),
  ])
  const head = ['CLOUD', 'OWNER', 'STATE', 'DRIVER', 'MACHINES', 'AGENT', 'LAST SEEN']
  deps.terminal.print(rows.length === 0 ? 'No clouds.' : formatTable(deps.terminal, head, rows))
  deps.terminal.printJson({ clouds })
  return EXIT.done
}

async function saveAuditLog(deps: CliDeps, file: string, query: AuditLogQuery): Promise<ExitCode> {
  const { administration } = await openServer(deps)
  const unwritable = (cause: unknown) =>
    new CliError('bad-file', `Cannot write ${file} (${systemCode(cause)})`, {
      cause,
      hint: 'Name a file that does not exist yet, in a writable folder with free space.',
    })
  await using handle = await open(file, 'wx', 0o600).catch((cause: unknown) => Promise.reject(unwritable(cause)))
  try {
    await writeFile(handle, administration.auditLog(query, { signal: deps.signal }))
  } catch (error) {
    // A truncated log could be mistaken for a complete one.
    await rm(file, { force: true })
    throw error instanceof Error && 'syscall' in error ? unwritable(error) : error
  }
  deps.terminal.print(`Saved the audit log to ${file}.`)
  deps.terminal.printJson({ file })
  return EXIT.done
}
