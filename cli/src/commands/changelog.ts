import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { getAsset, isSea } from 'node:sea'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../command-host.ts'

/** Relative to the checkout. `packaging` embeds it in the executable. */
const CHANGELOG = 'CHANGELOG.md'

const EXAMPLES = `
Examples:
  muster changelog | less`

/** `muster changelog` */
export function addChangelog(program: Command, host: CommandHost): void {
  const command = program.command('changelog').addHelpText('after', EXAMPLES)
  command.action(() =>
    host.run(command, async ({ terminal }) => {
      const changelog = isSea()
        ? getAsset(CHANGELOG, 'utf8')
        : await readFile(join(import.meta.dirname, '../../..', CHANGELOG), 'utf8')
      terminal.printText(changelog)
      terminal.printJson({ changelog })
      return EXIT.done
    }),
  )
}
