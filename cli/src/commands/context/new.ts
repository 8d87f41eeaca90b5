import { type ReadyContext, readReadyContext } from '@muster/contexts/context/ready-context.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { requireNewFile, writeNewFile } from '../../files/new-file.ts'
import { findTemplate, readTemplates, templateName } from '../../files/templates.ts'
import { formatTable } from '../../terminal/table.ts'

interface NewOptions {
  readonly from?: string
  readonly out?: string
}

const EXAMPLES = `
Examples:
  muster context new                      # List the templates
  muster context new --from squid-cache   # Write squid-cache.context for you to edit`

/** `muster context new` */
export function addContextNew(parent: Command, host: CommandHost): void {
  const command = parent
    .command('new')
    .description('Create a context file from a built-in template, or list the templates')
    .option('--from <name>', 'Template name')
    .option('-o, --out <path>', 'Output file (default: NAME.context)')
    .addHelpText('after', EXAMPLES)
  command.action((options: NewOptions) => host.run(command, (deps) => start(deps, options)))
}

async function start(deps: CliDeps, { from, out }: NewOptions): Promise<ExitCode> {
  const contexts = (await readTemplates('context')).map(({ name, text }) => readReadyContext(name, text))
  return from === undefined
    ? list(deps, contexts)
    : write(deps, findTemplate(contexts, templateName(from), 'context'), out)
}

function list(deps: CliDeps, contexts: readonly ReadyContext[]): ExitCode {
  const rows = contexts.map(({ name, summary }) => [name, summary])
  deps.terminal.print(formatTable(deps.terminal, ['NAME', 'DESCRIPTION'], rows))
  deps.terminal.note('\nTo use one, run "muster context new --from NAME".')
  deps.terminal.printJson({ contexts: contexts.map(({ text: _text, ...about }) => about) })
  return EXIT.done
}

async function write(deps: CliDeps, context: ReadyContext, out: string | undefined): Promise<ExitCode> {
  const { text, ...about } = context
  const { name, title, summary, details } = about
  const file = out ?? `${name}.context`
  requireNewFile(file)
  await writeNewFile(file, text)
  const next = `muster context save ${file} --name ${name}`
  deps.terminal.print(
    [`${title}: ${summary}`, ...details, `Wrote ${file}. When you have finished editing it, run:\n  ${next}`].join(
      '\n\n',
    ),
  )
  deps.terminal.printJson({ file, context: about })
  return EXIT.done
}
