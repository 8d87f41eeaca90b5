import { join } from 'node:path'
import { installCommand } from '@muster/protocol/release/installers.ts'
import { type RunningProgram, startProgram } from './program.ts'

const PUBLISHER = join(import.meta.dirname, '../packaging/src/release/publish-checkout.ts')

/** Builds the programs that the coordinator hands out from `FOLDER/release`. The demo works without them. */
export function startBuildingDownloads(folder: string, url: string, write: (line: string) => void): RunningProgram {
  const errors: string[] = []
  const program = startProgram({
    name: 'release builder',
    program: process.execPath,
    args: [PUBLISHER, folder],
    onOutput: () => undefined,
    onError: (line) => errors.push(line),
  })
  write('  downloads │ building the CLI and both agents in the background')
  void program.ended.then((code) => {
    if (code === 0) write(`  downloads │ ready. To install the CLI: ${installCommand(url, 'cli')}`)
    else if (code !== null) write(`  downloads │ the build failed, so the pages offer none:\n${errors.join('\n')}`)
  })
  return program
}
