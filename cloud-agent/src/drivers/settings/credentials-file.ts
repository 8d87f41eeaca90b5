import { open } from 'node:fs/promises'
import { ConfigError } from '@muster/runtime/config/config-error.ts'

const MAX_BYTES = 256 * 1024
const GROUP_AND_OTHER_BITS = 0o077

/** Reads a credentials file. @throws {ConfigError} unreadable; invalid - other users can read it, or it is too large */
export async function readCredentialsFile(path: string): Promise<string> {
  const file = await open(path, 'r').catch((cause: unknown) => {
    throw new ConfigError('unreadable', `Cannot read the credentials in ${path}`, {
      cause,
      hint: 'Check that the file exists and is owned by the user that runs the agent.',
    })
  })
  try {
    const { mode, size } = await file.stat()
    if ((mode & GROUP_AND_OTHER_BITS) !== 0) {
      throw new ConfigError('invalid', `Other users of this machine can read ${path}`, {
        hint: `Run: chmod 600 ${path}`,
      })
    }
    if (size > MAX_BYTES) throw new ConfigError('invalid', `${path} is ${size} bytes, but the limit is ${MAX_BYTES}`)
    return await file.readFile('utf8')
  } finally {
    await file.close()
  }
}

/**
 * Reads keys from an INI-style file with lines such as `apikey = …`, as written by cloud tools. Other lines are
 * ignored, and the first occurrence of a key wins. Error messages never quote the file.
 *
 * @throws {ConfigError} unreadable; invalid - other users can read it; missing
 */
export async function readKeys<const K extends string>(
  path: string,
  requiredKeys: readonly K[],
): Promise<Readonly<Record<K, string>> & Readonly<Record<string, string | undefined>>> {
  const lines = (await readCredentialsFile(path)).matchAll(/^[ \t]*(\w+)[ \t]*=[ \t]*(\S+)[ \t]*$/gm)
  const keys = Object.fromEntries([...lines].reverse().map(([, name = '', value = '']) => [name, value]))
  const missing = requiredKeys.filter((name) => keys[name] === undefined)
  if (missing.length === 0) return keys as Record<K, string>
  throw new ConfigError('missing', `${path}: ${missing.join(' and ')} missing`, {
    hint: `The file must contain these lines: ${requiredKeys.map((name) => `${name} = …`).join(', ')}.`,
  })
}
