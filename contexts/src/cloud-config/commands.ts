import { Secret } from '@muster/protocol/secret.ts'
import { quoteShell } from '../bootstrap/shell-quote.ts'
import { digestText } from '../context/digest.ts'
import type { Origin, ScriptResource } from '../resources/resource.ts'
import { writeYaml } from '../userdata/cloud-config/write-yaml.ts'
import { type ConfigNode, childOf, mapNode, textNode } from '../userdata/config-node.ts'
import type { Planning } from './planning.ts'
import { attempt, filterKeys, itemsAt, originOf, reject, textOf } from './read-values.ts'

/** cloud-init has no timeouts. `bootcmd` delays every boot, while `runcmd` often builds or downloads software. */
const TIMEOUT_SECONDS = { before: 600, after: 3600 }

/** A line that only reboots or powers off the machine. */
const FINAL_POWER_COMMAND =
  /^(?:sleep \d+ ?(?:;|&&) ?)?(?:sudo )?(?:(?:\/usr)?\/s?bin\/)?(?:(?:systemctl )?(?:reboot|poweroff)(?: now| -f)?|shutdown(?: -[rhP]| --reboot| --poweroff)?(?: now| \+\d+| 0)?(?: -[rhP])?)$/
const POWER_COMMAND =
  /(?:^|[;&|]|\bthen)[ \t]{0,20}(?:sudo )?(?:systemctl )?(?:reboot|poweroff|shutdown -[rhP] now)(?![\w=./-])/m

interface Command {
  readonly node: ConfigNode
  /** Shell code, which may have several lines. */
  readonly line: string
}

/**
 * Plans `bootcmd` or `runcmd` as one `sh` script, as cloud-init does: a failed command does not stop it, and the last
 * one determines the result. If an entry is invalid, nothing runs, because later commands may depend on it.
 */
export function planCommands(name: 'bootcmd' | 'runcmd', planning: Planning): readonly ScriptResource[] {
  const { root, problems } = planning
  const commands =
    attempt(problems, `all of "${name}"`, () => itemsAt(root, name).map((node) => ({ node, line: toLine(node) }))) ?? []
  const lines = name === 'runcmd' ? postponeReboot(commands, planning) : commands.map(({ line }) => line)
  if (lines.length === 0) return []
  const text = `#!/bin/sh\n${lines.join('\n')}\n`
  const origin = originOf(childOf(root, name) ?? root)
  return [
    name === 'bootcmd'
      ? toScript(name, 'before', text, origin)
      : toScript(name, 'after', text, origin, digestFiles(planning)),
  ]
}

/** Scripts usually finish what `write_files` began, so they run again when a value in those files changes. */
export function digestFiles({ root }: Planning): string {
  return digestText(writeYaml(filterKeys(root, (key) => key === 'write_files')))
}

/**
 * Returns a script that is run as the kernel would run it, or by `sh` if it names no interpreter.
 * @param inputs - it runs again when this changes
 */
export function toScript(
  name: string,
  phase: ScriptResource['phase'],
  text: string,
  origin: Origin,
  inputs = '',
): ScriptResource {
  const [, program = '/bin/sh', argument = ''] = /^#![ \t]*(\S+)(.*)/.exec(text) ?? []
  return {
    ...{ kind: 'script', name, phase, origin },
    text: new Secret(text),
    digest: digestText(text + inputs),
    interpreter: { program, posix: false, ...(argument.trim() === '' ? {} : { flags: [argument.trim()] }) },
    timeoutSeconds: TIMEOUT_SECONDS[phase],
    onFailure: 'continue',
  }
}

/** A reboot in the middle of an apply would roll it back, so one in the last line becomes a `power_state`. */
function postponeReboot(commands: readonly Command[], { root, passed, problems }: Planning): readonly string[] {
  const last = commands.at(-1)
  if (last === undefined) return []
  const lines = last.line.trimEnd().split('\n')
  const final = (lines.at(-1) ?? '').replaceAll("'", '')
  const isFinal =
    FINAL_POWER_COMMAND.test(final) &&
    !/(?:\\|&&|\|\|)\s*$/.test(lines.at(-2) ?? commands.at(-2)?.line.slice(-20) ?? '')
  const rest = isFinal
    ? [...commands.slice(0, -1), ...(lines.length > 1 ? [{ ...last, line: lines.slice(0, -1).join('\n') }] : [])]
    : commands
  if (isFinal && childOf(root, 'power_state') === undefined) {
    const { span } = last.node
    const fields = { mode: /reboot|-r/.test(final) ? 'reboot' : 'poweroff', delay: /\+\d+/.exec(final)?.[0] ?? 'now' }
    const node = mapNode(
      Object.entries(fields).map(([key, text]) => [key, textNode(text, span)]),
      span,
    )
    passed.push({ module: 'power_state_change', key: 'power_state', node })
  }
  for (const { node, line } of rest) {
    if (!POWER_COMMAND.test(line.replaceAll("'", ''))) continue
    const hint = 'Make it the last command on a line of its own, or use "power_state".'
    problems.add('unusual-value', node.span, 'A reboot or shutdown here interrupts the apply', hint)
  }
  return rest.map(({ line }) => line)
}

function toLine(command: ConfigNode): string {
  if (command.kind === 'list') return command.items.map((item) => quoteShell(textOf(item, 'An argument'))).join(' ')
  if (command.kind === 'scalar') return command.text
  return reject(command, 'YAML reads this command as a key with a value', 'Put a command that contains ": " in quotes.')
}
