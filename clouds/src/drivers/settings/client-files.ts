import { open, realpath } from 'node:fs/promises'
import { dirname, join, resolve, sep } from 'node:path'
import { decodeConfigBytes } from '@muster/runtime/config/config.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { parse, YAMLError } from 'yaml'
import type { AccountSearch, LocalAccount } from '../../cloud/accounts.ts'

const MAX_BYTES = 1024 * 1024

/**
 * Reads a file of a cloud's official client. Returns undefined if there is no such file.
 *
 * @throws {ConfigError} unreadable; invalid - it is too large, or not text
 */
export async function readClientFile(path: string): Promise<string | undefined> {
  try {
    await using file = await open(path, 'r')
    const status = await file.stat()
    if (!status.isFile()) return undefined
    if (status.size <= MAX_BYTES) return decodeConfigBytes(await file.readFile(), path)
  } catch (cause) {
    if (cause instanceof ConfigError) throw cause
    const code = systemCode(cause)
    if (code === 'ENOENT' || code === 'ENOTDIR' || code === 'EISDIR') return undefined
    throw new ConfigError('unreadable', `Cannot read ${path} (${code ?? 'error'})`, {
      cause,
      hint: 'Check that this user can read it.',
    })
  }
  throw new ConfigError('invalid', `${path} is larger than 1 MiB`, { hint: 'Check that it is the right file.' })
}

/** Like {@link readClientFile}, but skips a file that this user cannot read, as most clients do. */
export async function readClientFileIfAllowed(path: string): Promise<string | undefined> {
  return await readClientFile(path).catch((error: unknown) => {
    if (error instanceof ConfigError && error.code === 'unreadable') return undefined
    throw error
  })
}

/** Refuses a path that leads out of the folder of `file`, also through links. @throws {ConfigError} invalid */
export async function requireBeside(file: string, path: string): Promise<void> {
  const real = await realpath(path).catch(() => undefined)
  if (real === undefined || real.startsWith(join(await realpath(dirname(file)), sep))) return
  throw new ConfigError('invalid', `${file} uses ${real}, which is outside its folder`, {
    hint: "If both files are yours, keep them in one folder, or move the first to its client's configuration folder.",
  })
}

/**
 * Returns only the PEM certificates in a CA bundle, for its copy on a gateway. A stranger's credentials file could name
 * any file of this computer as the bundle of his own cloud.
 */
export function certificatesIn(bundle: string): string {
  const blocks = bundle.match(/-----BEGIN ((?:TRUSTED |X509 )?CERTIFICATE)-----[\s\w+/=]*-----END \1-----/g) ?? []
  return blocks.map((block) => `${block}\n`).join('')
}

/** Parses YAML. Numbers and booleans stay text, because a password may look like one. @throws {ConfigError} invalid */
export function parseClientYaml(text: string, path: string): Readonly<Record<string, unknown>> {
  try {
    const options = { schema: 'failsafe', merge: true, uniqueKeys: false, logLevel: 'error' } as const
    return recordOf(parse(text, { ...options, customTags: ['null'] }))
  } catch (error) {
    // Drop the parser's message: it quotes the line, which may contain a password.
    const line = error instanceof YAMLError ? error.linePos?.[0].line : undefined
    throw new ConfigError('invalid', `${path} is not valid YAML`, {
      hint: `Check the indentation and quoting${typeof line === 'number' ? ` near line ${line}` : ''}.`,
    })
  }
}

/** Returns a YAML mapping, or an empty one for any other value. */
export function recordOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value) ? { ...value } : {}
}

/** Returns a non-empty string, or undefined for any other value. */
export function stringOf(value: unknown): string | undefined {
  return typeof value === 'string' && value !== '' ? value : undefined
}

/** Makes a path absolute, and expands a leading `~`. */
export function absolutePath(path: string, { home, folder }: Pick<AccountSearch, 'home' | 'folder'>): string {
  return /^~(\/|$)/.test(path) ? join(home, path.slice(1)) : resolve(folder, path)
}

/** Describes credentials that cannot be used. Errors other than `ConfigError` are bugs, and are thrown again. */
export function unusableAccount(name: string, source: string, error: unknown): LocalAccount {
  if (!(error instanceof ConfigError)) throw error
  return { name, source, settings: {}, problem: { message: error.message, hint: error.hint ?? `Fix ${source}.` } }
}
