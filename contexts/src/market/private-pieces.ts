import { SECRET_NAME } from '@muster/protocol/secret-names.ts'

/** A range of a text that should not be made public. */
export interface PrivatePiece {
  readonly kind: 'secret' | 'address'
  /** Index of its first character. */
  readonly from: number
  /** End index, exclusive. */
  readonly to: number
  /** Suggested parameter name, in kebab-case. */
  readonly name: string
}

interface Pattern {
  readonly kind: PrivatePiece['kind']
  /** The group `value` captures the private text, and the optional group `name` its name. */
  readonly find: RegExp
  readonly name: string
}

/** Matches variable and option names that indicate a secret. */
const PRIVATE_NAME = `(?:${SECRET_NAME}|credentials?)`

/** Detection patterns; the first match wins. Each starts with a rare prefix, to keep matching linear. */
const PATTERNS: readonly Pattern[] = [
  {
    kind: 'secret',
    find: /(?<value>-----BEGIN (?:[A-Z]+ ){0,3}PRIVATE KEY-----|AGE-SECRET-KEY-1[0-9A-Z]{20,100})/dg,
    name: 'private-key',
  },
  {
    kind: 'secret',
    find: /(?<![\w-])(?<value>AKIA[0-9A-Z]{16}|gh[a-z]_\w{36,255}|glpat-[\w-]{20,255}|xox[a-z]-[\w-]{10,255}|ms[a-z]_[\w-]{43}|eyJ[\w-]{10,2000}\.[\w-]{10,2000}\.[\w-]{10,2000})/dg,
    name: 'token',
  },
  { kind: 'secret', find: /:\/\/[^\s:/@'"]{1,100}:(?<value>[^\s:/@'"]{1,200})@/dg, name: 'password' },
  {
    kind: 'secret',
    find: new RegExp(
      `(?<![\\w$])(?<name>\\w{0,40}${PRIVATE_NAME}\\d{0,3})=(?:'(?<one>[^'\\n]{1,500})'|"(?<two>[^"\\n]{1,500})"|(?<value>[^\\s'"\`;&|()<>]{1,500}))`,
      'dgi',
    ),
    name: 'secret',
  },
  {
    kind: 'secret',
    find: new RegExp(
      `(?<=\\s)--(?<name>[a-z-]{0,30}${PRIVATE_NAME})[= ]\\s{0,3}(?:'(?<one>[^'\\n]{1,500})'|"(?<two>[^"\\n]{1,500})"|(?<value>[^\\s'"\`;&|()<>-][^\\s'"\`;&|()<>]{0,500}))`,
      'dgi',
    ),
    name: 'secret',
  },
  {
    kind: 'secret',
    find: /\becho\s{1,3}["']?(?<name>[a-z_][\w.-]{0,40}):(?<value>[^\s"':|]{1,200})["']?\s{0,3}\|\s{0,3}(?:sudo\s{1,3})?chpasswd\b/dg,
    name: 'password',
  },
  {
    kind: 'address',
    find: /(?<![\w.:-])(?<value>(?:10\.\d{1,3}|172\.(?:1[6-9]|2\d|3[01])|192\.168)\.\d{1,3}\.\d{1,3})(?![\w.-]*[\w-])/dg,
    name: 'address',
  },
  { kind: 'address', find: /(?<![\w.:])(?<value>f[cd][0-9a-f]{2}:[0-9a-f:]{2,34})(?![\w.])/dgi, name: 'address' },
]

/** Maximum number of findings per scan. Further ones appear once these are fixed. */
const MAX_PIECES = 1000

/** Whole private address ranges, which reveal nothing about a specific network. */
const COMMON_NETWORK = /^(?:10\.0\.0\.0\/8|172\.16\.0\.0\/12|192\.168\.0\.0\/16|fc00::\/7|fd00::\/8)(?!\d)/i

/**
 * Finds passwords, keys and private addresses in any text by pattern. Variables, placeholders and paths are ignored.
 */
export function findPrivatePieces(text: string): readonly PrivatePiece[] {
  const found: PrivatePiece[] = []
  for (const { kind, find, name } of PATTERNS) {
    for (const { groups = {}, indices } of text.matchAll(find)) {
      if (found.length >= MAX_PIECES) break
      const range = indices?.groups?.['value'] ?? indices?.groups?.['one'] ?? indices?.groups?.['two']
      if (range === undefined) continue
      const [from, to] = range
      if (isHarmless(text.slice(from, to)) || COMMON_NETWORK.test(text.slice(from, to + 3))) continue
      if (found.some((other) => other.from < to && from < other.to)) continue
      found.push({ kind, from, to, name: parameterName(groups['name'], name) })
    }
  }
  return found.toSorted((one, other) => one.from - other.from)
}

/** Derives a valid parameter name from a variable or option name. @param kind - appended unless the name implies it */
export function parameterName(given: string | undefined, kind: string): string {
  const tokens = (given ?? '').toLowerCase().replace(/[^a-z0-9]+/g, '-')
  const isImplied = tokens.includes(kind) || new RegExp(PRIVATE_NAME).test(tokens.replaceAll('-', '_'))
  const name = isImplied || tokens === '' ? tokens || kind : `${tokens}-${kind}`
  return (
    name
      .replace(/^-+/, '')
      .slice(-50)
      .replace(/^-+|-+$/g, '') || kind
  )
}

/** Whether a value is `$NAME`, `{{…}}`, a path, or an obvious dummy. */
function isHarmless(value: string): boolean {
  return /^(?:\$|\{\{|\/|~|<|`)/.test(value) || /^(?:yes|no|on|off|true|false|none|null|\*+|x+|\d)$/i.test(value)
}
