import { quoteShell } from '@muster/contexts/bootstrap/shell-quote.ts'
import { planContext } from '@muster/contexts/plan/plan-context.ts'
import { addressOf, type CommandResource } from '@muster/contexts/resources/resource.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { SAMPLE_FACTS } from './sample-facts.ts'

/**
 * Full text of each script and command that a context runs, by the address of its change. A machine's plan only has
 * summaries of them. Scripts are as written, with their placeholders; commands have example values in place of those.
 */
export function readPrograms(context: string): ReadonlyMap<string, string> {
  const document = decodeContext(context)
  const programs = new Map<string, string>()
  for (const resource of planContext(document, SAMPLE_FACTS).plan?.resources ?? []) {
    if (resource.kind === 'command') programs.set(addressOf(resource), writeCommand(resource))
  }
  for (const phase of ['before', 'after'] as const) {
    const scripts = document.scripts.filter((script) => script.phase === phase)
    // Only further scripts of a phase are numbered, as their addresses are.
    for (const [index, { text }] of scripts.entries()) {
      programs.set(`script:${phase}${index === 0 ? '' : `:${index + 1}`}`, text)
    }
  }
  return programs
}

/** A command as one would type it: words are quoted where a shell needs it. */
export function writeCommand({ argv }: CommandResource): string {
  return argv.map((word) => (/^[\w./:=@%+,-]+$/.test(word) ? word : quoteShell(word))).join(' ')
}
