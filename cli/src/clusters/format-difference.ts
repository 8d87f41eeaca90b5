import type { DefinitionDifference } from '@muster/clusters/definition/compare-definitions.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Style, Terminal } from '@muster/runtime/workstation/terminal/terminal.ts'

const SIGNS: Readonly<Record<DefinitionDifference['change'], readonly [string, Style]>> = {
  added: ['+', 'green'],
  changed: ['~', 'yellow'],
  removed: ['-', 'red'],
}

/** Formats one difference between two definitions: a sign, the subject and one line per detail. */
export function differenceText(terminal: Terminal, { change, subject, details }: DefinitionDifference): string {
  const [sign, style] = SIGNS[change]
  const lines = details.map((detail) => `    ${printable(detail)}`)
  // A parameter's value may be a password, whatever its name.
  if (lines.length > 0) terminal.omitFromTranscript?.(lines.join('\n'))
  return [`${terminal.paint(style, sign)} ${subject}`, ...lines].join('\n')
}
