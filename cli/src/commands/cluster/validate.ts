import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { checkCluster } from '../../clusters/definition-file.ts'
import type { CommandHost } from '../../command-host.ts'
import { diagnosticJson } from '../../contexts/check-context.ts'
import type { CliDeps } from '../../deps.ts'

/** `muster cluster validate` */
export function addClusterValidate(parent: Command, host: CommandHost): void {
  const command = parent
    .command('validate')
    .description('Validate a cluster definition file offline')
    .argument('<file>', 'Cluster definition in YAML or JSON ("-" for standard input)')
  command.action((file: string) => host.run(command, (deps) => validate(deps, file)))
}

async function validate(deps: CliDeps, file: string): Promise<ExitCode> {
  const { file: name, cluster, diagnostics } = await checkCluster(deps, file)
  if (diagnostics.length === 0) deps.terminal.note(`${name}: no problems`)
  const isValid = cluster !== undefined
  deps.terminal.printJson({ isValid, file: name, diagnostics: diagnostics.map(diagnosticJson) })
  return isValid ? EXIT.done : EXIT.badInput
}
