import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import { findContext, parseContextName } from '../../contexts/stored-context.ts'
import type { CliDeps } from '../../deps.ts'

interface DeleteOptions {
  readonly yes?: boolean
}

/** `muster context delete` */
export function addContextDelete(parent: Command, host: CommandHost): void {
  const command = parent
    .command('delete')
    .description('Delete a context and all its versions')
    .argument('<context>', 'Context name')
    .option('-y, --yes', 'Skip the confirmation prompt')
  command.action((name: string, options: DeleteOptions) => host.run(command, (deps) => remove(deps, name, options)))
}

async function remove(deps: CliDeps, input: string, { yes }: DeleteOptions): Promise<ExitCode> {
  const reference = parseContextName(input)
  if (reference.version !== undefined) {
    throw new CliError('usage', 'A single version cannot be deleted', {
      hint: `To delete all versions, specify just the name: ${reference.name}`,
    })
  }
  const api = await openServer(deps)
  const { signal } = deps
  const { id, name, latest, othersMachineCount = 0 } = await findContext(deps, api, reference)
  if (othersMachineCount > 0) {
    deps.terminal.warn(`Other users run this context on ${formatCount(othersMachineCount, 'machine')}.`)
  }
  const prompt = `Delete ${printable(name)} and all its versions (latest: ${latest.version})? This cannot be undone.`
  if (yes !== true && !(await deps.terminal.confirm(prompt, signal))) {
    throw new CliError('declined', 'Nothing was deleted')
  }
  const { etag } = await api.contexts.get(id, { signal })
  await api.contexts.remove(id, etag, { signal })
  deps.terminal.print(`Deleted context ${printable(name)}.`)
  deps.terminal.printJson({ contextId: id, name, isDeleted: true })
  return EXIT.done
}
