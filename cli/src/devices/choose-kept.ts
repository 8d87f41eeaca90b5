import { createHash } from 'node:crypto'
import type { Suspect } from '@muster/clusters/devices/suspects.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { CliDeps } from '../deps.ts'

const MAX_ATTEMPTS = 3
const SHORT_ID_CHARS = 12

/**
 * Lists who a stolen device could have let in, and finds out whom the user recognizes. `--yes` does not answer that.
 *
 * @param keep - the value of `--keep`
 * @returns the IDs of those who stay
 * @throws {CliError} usage
 */
export async function chooseKept(
  { terminal, signal }: CliDeps,
  suspects: readonly Suspect[],
  { keep, yes }: { readonly keep?: string | undefined; readonly yes?: boolean | undefined },
): Promise<ReadonlySet<string>> {
  if (suspects.length === 0) return new Set()
  const lines = suspects.map(({ name, description, since }, index) =>
    printable(
      `${index + 1}.`.padStart(5) +
        ` ${name}: ${description}${since === undefined ? '' : `, since ${formatTime(since)}`}`,
    ),
  )
  const listed = suspects.map((suspect) => ({ ...suspect, id: shortIdOf(suspect) }))
  terminal.report(['\nIf it was stolen, it could have added any of these:', ...lines, ''].join('\n'), {
    review: listed,
  })
  if (keep !== undefined) return parseKept(suspects, keep, false)
  if (yes === true || !terminal.isInteractive) {
    throw new CliError('usage', 'Say which of these you recognize', {
      hint: 'Nothing was changed. Add --keep all, --keep none, or --keep NAME,NAME. The others lose their access.',
    })
  }
  for (let attempt = 1; ; attempt += 1) {
    const reply = await terminal.prompt(
      'Which of them do you recognize? Enter all, none, or numbers such as 1,3-5: ',
      signal,
    )
    try {
      return parseKept(suspects, reply, true)
    } catch (error) {
      if (!(error instanceof CliError) || attempt === MAX_ATTEMPTS) throw error
      terminal.note(error.message)
    }
  }
}

/**
 * Parses `all`, `none`, or a list separated by commas. An entry is named by its name or its short ID. One that fits several entries
 * is refused, because a thief can give his own the name of somebody whom she knows.
 *
 * @param hasNumbers - whether entries may be named by number. A script must not: the list may change between two runs
 * @throws {CliError} usage
 */
export function parseKept(suspects: readonly Suspect[], text: string, hasNumbers: boolean): ReadonlySet<string> {
  if (text.trim() === 'all') return new Set(suspects.map(({ id }) => id))
  if (text.trim() === 'none') return new Set()
  const chosen = text.split(',').flatMap((part) => {
    const [, first, last = first] = (hasNumbers ? /^(\d+)(?:-(\d+))?$/.exec(part.trim()) : null) ?? []
    const isRange = Number(first) >= 1 && Number(last) <= suspects.length
    const found = isRange
      ? suspects.slice(Number(first) - 1, Number(last))
      : suspects.filter((one) => [one.name, shortIdOf(one)].includes(part.trim()))
    if (found.length > 1 && !isRange) {
      const choices = found.map((one) => `${shortIdOf(one)} (number ${suspects.indexOf(one) + 1})`).join(', ')
      throw new CliError(
        'usage',
        `Several entries are named "${printable(part.trim())}". Name each by its ID: ${choices}.`,
        {
          hint: 'Nothing was changed.',
        },
      )
    }
    if (found.length > 0) return found
    throw new CliError('usage', `"${printable(part.trim())}" is not on the list.`, { hint: 'Nothing was changed.' })
  })
  return new Set(chosen.map(({ id }) => id))
}

/** Stays the same between runs, and differs for another key or other rights. */
function shortIdOf({ id }: Suspect): string {
  return createHash('sha256').update(id).digest('hex').slice(0, SHORT_ID_CHARS)
}
