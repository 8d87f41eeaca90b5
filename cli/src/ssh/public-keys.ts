import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { keyFingerprint } from '@muster/clusters/definition/format-users.ts'
import { keyProblem } from '@muster/clusters/definition/validate-users.ts'
import { readTextIfPresent } from '@muster/runtime/files/read-file.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { readRevokedSshKeys } from '../files/key-file.ts'
import { readTextFile } from '../files/text-file.ts'

const MAX_KEY_FILE_BYTES = 64 * 1024
/** The keys that ssh offers without being configured, best first. */
const DEFAULT_KEYS = ['id_ed25519', 'id_ecdsa', 'id_ed25519_sk', 'id_ecdsa_sk', 'id_rsa']

/** A public key in the user's ssh folder. */
export interface LocalKey {
  readonly key: string
  /** Path of its private key. */
  readonly identity: string
}

/** Lists the valid public keys in `~/.ssh`, best first. It leaves out those that a removed device has too. */
export async function findLocalKeys({ environment }: CliDeps): Promise<readonly LocalKey[]> {
  const revoked = await readRevokedSshKeys({ environment })
  const folder = join(environment.home, '.ssh')
  const names = (await readdir(folder).catch(() => [])).flatMap((file) => /^(.+)\.pub$/.exec(file)?.[1] ?? [])
  const found: LocalKey[] = []
  for (const name of new Set([...DEFAULT_KEYS.filter((one) => names.includes(one)), ...names.toSorted()])) {
    const key = (await readTextIfPresent(join(folder, `${name}.pub`)).catch(() => '')).trim()
    if (keyProblem(key) === undefined && !revoked.includes(keyFingerprint(key)))
      found.push({ key, identity: join(folder, name) })
  }
  return found
}

/** Reads public keys. Each argument is a key, or a file with one key per line. @throws {CliError} bad-file */
export async function readKeyArguments({ terminal }: CliDeps, values: readonly string[]): Promise<readonly string[]> {
  const keys: string[] = []
  for (const value of values) {
    const isKey = /^(?:ssh|ecdsa|sk)-\S+ |PRIVATE KEY/.test(value)
    const text = isKey ? value : await readTextFile(terminal, value, MAX_KEY_FILE_BYTES)
    const lines = text.split('\n').map((line) => line.trim())
    const found = lines.filter((line) => line !== '' && !line.startsWith('#'))
    for (const key of found.length === 0 ? [''] : found) {
      const problem = keyProblem(key)
      const where = isKey ? '' : `${value}:${lines.indexOf(key) + 1}: `
      if (problem !== undefined) throw new CliError('bad-file', where + problem.message, { hint: problem.hint })
      keys.push(key)
    }
  }
  return keys
}
