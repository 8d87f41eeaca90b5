import { readFileSync } from 'node:fs'
import { digestText } from '@muster/contexts/context/digest.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { applyContext } from '@muster/vm-agent/apply/apply-context.ts'
import { readFacts } from '@muster/vm-agent/machine/read-facts.ts'

/**
 * Runs inside a test machine. Applies the context on standard input as an `update` order would, under the name in the
 * first argument, and prints the report.
 */
const text = readFileSync(0, 'utf8')
const { summary, notDone } = await applyContext(
  { root: '/', stateDirectory: '/var/lib/muster', clock: systemClock, random: systemRandom, log: silentLog, readFacts },
  { text, context: { name: process.argv[2] ?? '', digest: digestText(text) }, isStrict: false, isAutomatic: true },
)
process.stdout.write(JSON.stringify({ summary, notDone }))
