import { comparePlans } from '@muster/contexts/plan/compare-plans.ts'
import { planContext } from '@muster/contexts/plan/plan-context.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { createTwoFilesPatch } from 'diff'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import { readContextText } from '../../contexts/check-context.ts'
import { DEFAULT_FACTS } from '../../contexts/default-facts.ts'
import { resourceJson } from '../../contexts/format-plan.ts'
import { findContext, findVersion, parseContextName, plainText } from '../../contexts/stored-context.ts'
import type { CliDeps } from '../../deps.ts'

interface DiffOptions {
  readonly passphraseFile?: string
  readonly file?: string
  readonly plan?: boolean
}

interface Side {
  readonly label: string
  readonly text: string
}

const EXAMPLES = `
Examples:
  muster context diff atlas@1 atlas@2
  muster context diff atlas --file atlas.context   # Compare the latest version with a local file

Exits with 0 if the contexts are identical and 2 if they differ.`

/** `muster context diff` */
export function addContextDiff(parent: Command, host: CommandHost): void {
  const command = parent
    .command('diff')
    .description('Compare two versions of a context, or a version and a file')
    .argument('<context>', 'NAME or NAME@VERSION')
    .argument('[other-context]', 'NAME or NAME@VERSION to compare with (default: the previous version)')
    .option('--file <file>', 'Compare with a file ("-" for standard input)')
    .option('--plan', 'Compare the resulting plans instead of the text')
    .option('--passphrase-file <file>', 'Read the passphrase for sealed versions from the first line of a file')
    .addHelpText('after', EXAMPLES)
  command.action((name: string, other: string | undefined, options: DiffOptions) =>
    host.run(command, (deps) => compare(deps, name, other, options)),
  )
}

async function compare(
  deps: CliDeps,
  name: string,
  other: string | undefined,
  options: DiffOptions,
): Promise<ExitCode> {
  const api = await openServer(deps)
  const [from, to] = await sides(deps, api, name, other, options)
  if (options.plan === true) return comparePlanned(deps, from, to)
  const isEqual = from.text === to.text
  const patch = isEqual ? '' : createTwoFilesPatch(from.label, to.label, from.text, to.text, '', '')
  const [, ...lines] = patch.trimEnd().split('\n')
  for (const line of lines) deps.terminal.print(paintLine(deps, line))
  if (isEqual) deps.terminal.note(`${from.label} and ${to.label} are identical.`)
  deps.terminal.printJson({ from: from.label, to: to.label, isEqual, patch: lines.join('\n') })
  return isEqual ? EXIT.done : EXIT.differences
}

async function sides(
  deps: CliDeps,
  api: ApiClient,
  name: string,
  other: string | undefined,
  options: DiffOptions,
): Promise<readonly [Side, Side]> {
  const stored = async (input: string): Promise<Side> => {
    const reference = parseContextName(input)
    const version = await findVersion(deps, api, reference)
    const label = `${referenceOf(reference)}@${version.version}`
    return { label, text: await plainText(deps, version, options.passphraseFile) }
  }
  const first = await stored(name)
  if (options.file !== undefined) {
    return [first, { label: options.file, text: (await readContextText(deps, options.file)).text }]
  }
  if (other !== undefined) return [first, await stored(other)]
  const [base, version] = first.label.split('@')
  const { id } = await findContext(deps, api, parseContextName(first.label))
  const all = await allItems((page) => api.contexts.listVersions(id, page), { signal: deps.signal })
  // For another user's context, only published versions are listed.
  const before = Math.max(0, ...all.map((one) => one.version).filter((one) => one < Number(version)))
  return before === 0 ? [{ label: 'nothing', text: '' }, first] : [await stored(`${base}@${before}`), first]
}

const SIGNS = { added: '+', removed: '-', changed: '~' } as const

function comparePlanned(deps: CliDeps, from: Side, to: Side): ExitCode {
  const [first = [], second = []] = [from, to].map(
    ({ text }) => planContext(decodeContext(text), DEFAULT_FACTS).plan?.resources ?? [],
  )
  const differences = comparePlans(first, second)
  for (const { change, summary } of differences) {
    deps.terminal.print(paintLine(deps, `${SIGNS[change]} ${summary}`))
  }
  const isEqual = differences.length === 0
  if (isEqual) deps.terminal.note(`${from.label} and ${to.label} have the same effect on a machine.`)
  const steps = differences.map(({ change, resource }) => ({ change, ...resourceJson(resource) }))
  deps.terminal.printJson({ from: from.label, to: to.label, isEqual, differences: steps })
  return isEqual ? EXIT.done : EXIT.differences
}

function paintLine(deps: CliDeps, line: string): string {
  const safe = printable(line)
  if (line.startsWith('+')) return deps.terminal.paint('green', safe)
  if (line.startsWith('-')) return deps.terminal.paint('red', safe)
  return line.startsWith('@@') ? deps.terminal.paint('cyan', safe) : safe
}
