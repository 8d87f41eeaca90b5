import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Command } from 'commander'

/** What was probably meant by a command line that lacks an argument; undefined when there is no telling. */
export function missingArgumentHint(command: Command): string | undefined {
  const { via } = command.opts<{ readonly via?: unknown }>()
  // Addresses begin with a slash, and names never do.
  if (typeof via === 'string' && !via.startsWith('/')) {
    return `--via has taken "${printable(via)}" for the address of an agent. Put --via last.`
  }
  const [cluster] = command.args
  if (command.name() !== 'resume' || cluster === undefined) return undefined
  return `Name the drained machines, such as worker-3. To end a pause: muster cluster unpause ${printable(cluster)}`
}
