/** Variables by name. */
type Variables = Readonly<Record<string, string | undefined>>

const COMMAND = String.raw`\$\((?:[^()]|\([^()]*\))*\)|\x60[^\x60]*\x60`
const VARIABLE = String.raw`\$\{[^}]*\}|\$\w+`
/** The parts of a shell word that are not literal text. */
const EXPANSION = String.raw`\\.|${COMMAND}|${VARIABLE}`
/** The lookahead keeps an unclosed quote from being matched in exponentially many ways. */
const QUOTED = String.raw`"(?:(?=(${EXPANSION}|[^"\\]))\1)*"`
const PART = new RegExp(String.raw`'[^']*'|${QUOTED}|${EXPANSION}|[^\s;&|'"\\]`, 'sy')
const ASSIGNMENT = /^[ \t]*(?:(?:export|declare[ \t]+-x)[ \t]+)?(?=\w+=)|^[ \t]*unset[ \t]+([\w \t]+)/gm
/** Stands for text that only a running shell would know. */
const UNKNOWN = '\0'
/** Bounds the growth of variables that refer to each other. Tokens have a few thousand characters. */
const MAX_VALUE_CHARS = 65_536

/** Whether a file is a shell script that sets `OS_*` variables. */
export function isOpenrc(text: string): boolean {
  return /^[ \t]*((export|declare[ \t]+-x)[ \t]+)?OS_\w+=/m.test(text)
}

/**
 * Reads the variables that an openrc file sets, without running it. A value that depends on a command or on the user's
 * input, like Horizon's password prompt, counts as missing.
 *
 * @param environment - for references such as `$HOME`. Its `OS_*` variables may belong to another cloud, and are ignored
 */
export function readOpenrc(text: string, environment: Variables): Variables {
  const values = new Map<string, string>()
  const lookup = (name: string) => values.get(name) ?? (name.startsWith('OS_') ? undefined : environment[name])
  let at = 0
  for (const statement of text.matchAll(ASSIGNMENT)) {
    if (statement.index < at) continue
    for (const name of statement[1]?.split(/\s+/) ?? []) values.delete(name)
    at = statement.index + statement[0].length
    const next = /(?:[ \t]*;[ \t]*(?:export[ \t]+)?|[ \t]*)(\w+)=/y
    for (let found = matchAt(next, text, at); found !== null; found = matchAt(next, text, at)) {
      const parsed = readValue(text, at + found[0].length, lookup)
      values.set(found[1] ?? '', parsed.value.length > MAX_VALUE_CHARS ? UNKNOWN : parsed.value)
      at = parsed.end
    }
  }
  return Object.fromEntries([...values].filter(([name, value]) => name.startsWith('OS_') && !value.includes(UNKNOWN)))
}

type Lookup = (name: string) => string | undefined

function matchAt(pattern: RegExp, text: string, at: number): RegExpExecArray | null {
  pattern.lastIndex = at
  return pattern.exec(text)
}

function readValue(text: string, start: number, lookup: Lookup): { readonly value: string; readonly end: number } {
  let [value, end] = ['', start]
  for (let found = matchAt(PART, text, end); found !== null; found = matchAt(PART, text, end)) {
    const [part] = found
    end += part.length
    if (part.startsWith("'")) value += part.slice(1, -1)
    else if (part.startsWith('"')) value += expandQuoted(part.slice(1, -1), lookup)
    else value += expand(part, lookup)
  }
  return { value, end }
}

/** Inside double quotes, a backslash escapes only a few characters. */
function expandQuoted(text: string, lookup: Lookup): string {
  return text.replaceAll(new RegExp(EXPANSION, 'gs'), (part) =>
    /^\\[^$`"\\\n]/.test(part) ? part : expand(part, lookup),
  )
}

function expand(part: string, lookup: Lookup): string {
  if (part.length === 1) return part
  if (part.startsWith('\\')) return part === '\\\n' ? '' : part.slice(1)
  const [, name, fallback] = /^\$\{?(\w+)(?::?[-=](.*))?(?<!\})\}?$/s.exec(part) ?? []
  if (name === undefined) return UNKNOWN
  if (fallback === undefined) return lookup(name) ?? UNKNOWN
  return lookup(name) || fallback.replace(/^(["'])(.*)\1$/s, '$2').replaceAll(/[$`]/g, UNKNOWN)
}
