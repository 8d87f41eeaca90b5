import { hash } from 'node:crypto'
import { readFile, realpath, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { namesIn } from '@muster/runtime/files/read-file.ts'
import type { CliDeps } from '../deps.ts'

/** Records the path of a file with a secret, so that `muster run` leaves it out. A bare password has no other sign. */
export async function rememberSecretFile(deps: Pick<CliDeps, 'environment' | 'terminal'>, file: string): Promise<void> {
  if ((await stat(file).catch(() => undefined))?.isFile() !== true) return
  try {
    const path = await realpath(file)
    await replaceFile(join(recordsFolder(deps), hash('sha256', path)), path)
  } catch (error) {
    deps.terminal.warn(`Cannot record that ${file} is secret, so "muster run" may copy it: ${messageOf(error)}`)
  }
}

/** Lists the recorded paths. The files may no longer exist. */
export async function listSecretFiles(deps: Pick<CliDeps, 'environment'>): Promise<readonly string[]> {
  const paths: string[] = []
  for (const name of await namesIn(recordsFolder(deps)))
    if (/^[0-9a-f]{64}$/.test(name)) paths.push(await readFile(join(recordsFolder(deps), name), 'utf8'))
  return paths
}

function recordsFolder({ environment }: Pick<CliDeps, 'environment'>): string {
  return join(environment.stateFolder, 'secret-files')
}
