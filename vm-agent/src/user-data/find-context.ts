import { digestText } from '@muster/contexts/context/digest.ts'
import { JOIN_SECTION } from '@muster/contexts/join/join-section.ts'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import type { Diagnostic } from '@muster/contexts/userdata/diagnostic.ts'
import type { ContextDocument } from '@muster/contexts/userdata/document.ts'
import { readIni } from '@muster/contexts/userdata/ini-reader.ts'
import { BOOT_BLOCK_BEGIN, knownSections } from '@muster/contexts/userdata/known-sections.ts'
import { ownLines, textOf } from '@muster/contexts/userdata/message.ts'
import { isMime, readMime } from '@muster/contexts/userdata/mime.ts'
import { createProblemList } from '@muster/contexts/userdata/problem.ts'
import { suggest } from '@muster/contexts/userdata/suggest.ts'
import { splitLines } from '@muster/contexts/userdata/text.ts'
import type { FoundUserData } from './read-user-data.ts'

/** The context in the user-data of a machine. */
export interface UserDataContext {
  /** The context to apply. */
  readonly text: string
  /** Tells this context from others, however it came: alone, as a part, or in a whole message. SHA-256, hex. */
  readonly digest: string
  /** The script at its top, when cloud-init takes the whole text for a script of its own and runs it as well. */
  readonly contested: ContestedScript | undefined
  /** Problems with the bytes of the text. */
  readonly diagnostics: readonly Diagnostic[]
}

/** A script that two programs would run. */
export interface ContestedScript {
  /** All of the user-data, as cloud-init keeps it to run it. */
  readonly raw: string
  /** It ends by itself when anybody but the agent runs it (CONTEXT-SPEC 1.3.4). */
  readonly isGuarded: boolean
  /** The context without it. Empty: there is nothing else. */
  readonly rest: string
}

/** The first line of a script that only a reader of contexts gives a meaning: `sh.before`, `sh before`, … */
const PHASED = /^#!\s*\S*sh(?:\.(?:before|after)\b|\s+(?:before|after)\s*$)/
/** Sections of which one has to be known. */
const MAX_NAMES = 200
/** Lines in which contexts look who runs them. */
const GUARD_LINES = 20

/** Finds the context; undefined when there is nothing for the agent in it. Pure, and total. */
export function findContext(found: Extract<FoundUserData, { kind: 'found' }>): UserDataContext | undefined {
  if (!found.isRaw) return joined(found.texts)
  const [raw = ''] = found.texts
  const lines = splitLines(raw)
  return isMime(lines) ? joined(contextParts(raw)) : fromRaw(raw, found.diagnostics)
}

/** Whether the context makes its machine a member of a cluster. */
export function namesCluster({ text }: UserDataContext): boolean {
  return readIni(splitLines(text)).sections.has(JOIN_SECTION)
}

/** The texts in a message that are for the agent, each without what cloud-init does. */
export function contextParts(message: string): readonly string[] {
  return readMime(splitLines(message), createProblemList())
    .map((part) => textOf(ownLines(part) ?? []))
    .filter((text) => text.trim() !== '')
}

/** Several parts are one context, in which the later ones win. */
function joined(texts: readonly string[]): UserDataContext | undefined {
  if (texts.length === 0) return undefined
  const parts = texts.map(normalized)
  const digest = digestText(parts.map((part) => part.replaceAll('\r\n', '\n')).join('\0'))
  const text = parts.length === 1 ? (parts[0] ?? '') : messageOf(parts, digest)
  return { text, digest, contested: undefined, diagnostics: [] }
}

/** On its way a part may lose or gain empty lines at its end. */
function normalized(text: string): string {
  return `${text.trimEnd()}\n`
}

function messageOf(parts: readonly string[], digest: string): string {
  // Made of the digest of all of them, so none of them can hold it.
  const boundary = `part-${digest}`
  const bodies = parts.map((part) => `--${boundary}\nContent-Type: text/amiconfig-user-data\n\n${part}\n`)
  return `Content-Type: multipart/mixed; boundary="${boundary}"\n\n${bodies.join('')}--${boundary}--\n`
}

function fromRaw(raw: string, found: readonly Diagnostic[]): UserDataContext | undefined {
  const document = decodeContext(raw, found)
  const [script] = document.scripts
  if (!isOurs(document)) return undefined
  const text = normalized(raw)
  const context = { text, digest: digestText(text.replaceAll('\r\n', '\n')), diagnostics: found }
  if (script?.phase === undefined) return { ...context, contested: undefined }
  return { ...context, contested: { raw, isGuarded: isGuarded(script.text), rest: withoutScript(document) } }
}

/**
 * A text that is all for cloud-init, a script of a person who knows nothing of contexts among them, is none of the
 * agent's. A sealed one was meant for us, and somebody must be told that it cannot be read.
 */
function isOurs({ ini, scripts: [script], publicKeys, diagnostics }: ContextDocument): boolean {
  // Somebody must be told of a misspelled one, too.
  const isKnown = (name: string) => name !== BOOT_BLOCK_BEGIN && suggest(name, knownSections()) !== undefined
  if ([...ini.sections.keys()].slice(0, MAX_NAMES).some(isKnown) || publicKeys.length > 0) return true
  if (diagnostics.some(({ code }) => code === 'sealed')) return true
  if (script === undefined) return false
  // Only the agent finds a script in a text that is indented or encoded.
  const isHidden = diagnostics.some(({ code }) => code === 'encoded-again' || code === 'text-indented')
  return isHidden || PHASED.test(firstLine(script.text)) || isGuarded(script.text)
}

function isGuarded(script: string): boolean {
  const head = script.split('\n').slice(0, GUARD_LINES).join('\n')
  return /\/proc\/.*cmdline/.test(head) && /\bamiconfig\b/.test(head)
}

/** Without the first one: cloud-init comes to no other. */
function withoutScript({ lines, scripts, ini }: ContextDocument): string {
  const [script] = scripts
  if (script === undefined || (ini.sections.size === 0 && scripts.length === 1)) return ''
  const { start, end } = script.span
  return lines
    .filter(({ number }) => number < start.line || number > end.line)
    .map(({ text, terminator }) => text + terminator)
    .join('')
}

function firstLine(text: string): string {
  return text.split('\n', 1)[0] ?? ''
}
