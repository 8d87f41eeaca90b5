import type { ProblemList } from '../diagnostics/problem.ts'
import { MAX_CONTEXT_BYTES } from '../document.ts'
import { decodeBase64Leniently } from '../encoding/base64.ts'
import { decodeEncodedPart } from '../encoding/encoded-part.ts'
import { gunzip } from '../encoding/gunzip.ts'
import { isBlank, type Line, type Span, START, spanFrom, spanOf, splitLines } from '../text.ts'

/** Maximum number of parts and nesting depth that are read from one message. */
export const MAX_PARTS = 100
export const MAX_DEPTH = 5
/** MIME types of context parts, as used by the legacy tools, their manual and the cloud-init documentation. */
export const CONTEXT_TYPES: ReadonlySet<string> = new Set([
  'text/amiconfig',
  'text/amiconfig-user-data',
  'text/x-amiconfig',
  'text/x-amiconfig-user-data',
])

/** The types that cloud-init decompresses (`DECOMP_TYPES` in its user_data.py). */
const GZIP_TYPES = /^application\/(?:gzip(?:ped|-compressed)?|x-(?:compress(?:ed)?|gunzip|gzip(?:-compressed)?))$/

/** One leaf of a MIME message. */
export interface MimePart {
  /** Lower case, without parameters. */
  readonly contentType: string
  readonly filename: string | undefined
  /** The `Merge-Type` header, which says how a cloud-config is combined with earlier ones. */
  readonly mergeType: string | undefined
  /** Lines of the body: those of the message itself, or of the decoded text. */
  readonly lines: readonly Line[]
  /** Span of an encoded body in the message. Undefined if `lines` have real positions. */
  readonly encodedSpan: Span | undefined
}

type Headers = ReadonlyMap<string, string>

interface Entity {
  readonly headers: Headers
  readonly body: readonly Line[]
}

interface Reading {
  readonly parts: MimePart[]
  readonly problems: ProblemList
  /** What compressed parts may still expand to. All share one limit, so that many small bombs are harmless too. */
  remainingBytes: number
}

/**
 * Whether a text is a MIME message: a header block with `Content-Type: multipart/` or `text/`, or one preceded by a
 * `From ` line.
 */
export function isMime(lines: readonly Line[]): boolean {
  const { isMailbox, entity } = messageIn(lines)
  if (entity[0] === undefined || !/^[!-9;-~]+:/.test(entity[0].text)) return false
  const type = readEntity(entity).headers.get('content-type')
  return type !== undefined && (isMailbox || /^(?:multipart|text)\//i.test(type))
}

/** Skips leading blank lines and an mbox `From ` line. */
function messageIn(lines: readonly Line[]): { readonly isMailbox: boolean; readonly entity: readonly Line[] } {
  const start = lines.findIndex(({ text }) => !isBlank(text))
  const isMailbox = lines[start]?.text.startsWith('From ') === true
  return { isMailbox, entity: lines.slice(Math.max(start, 0) + (isMailbox ? 1 : 0)) }
}

/** Returns all leaf parts of a message in order. Parts that cannot be decoded are skipped with a diagnostic. */
export function readMime(lines: readonly Line[], problems: ProblemList): readonly MimePart[] {
  const reading: Reading = { parts: [], problems, remainingBytes: MAX_CONTEXT_BYTES }
  collectParts(readEntity(messageIn(lines).entity), 0, reading)
  return reading.parts
}

function collectParts(entity: Entity, depth: number, reading: Reading): void {
  const { parts, problems } = reading
  const type = entity.headers.get('content-type') ?? 'text/plain'
  const span = bodySpan(entity.body)
  if (parts.length >= MAX_PARTS || depth > MAX_DEPTH) {
    const message = `At most ${MAX_PARTS} parts and ${MAX_DEPTH} levels of nesting are read`
    problems.add('mime-too-many-parts', span, message, 'Use fewer parts or less nesting.')
    return
  }
  if (!/^multipart\//i.test(type)) {
    const part = decodePart(entity, type, span, reading)
    if (part !== undefined) parts.push(part)
    return
  }
  const boundary = boundaryOf(type, entity.body)
  if (boundary === undefined) {
    problems.add('mime-invalid', span, 'The MIME boundary was not found in the message', 'Regenerate the message.')
    return
  }
  for (const body of splitAt(entity.body, boundary)) {
    if (parts.length > MAX_PARTS) return
    collectParts(readEntity(body), depth + 1, reading)
  }
}

/** Returns the boundary from the header, or else from the first line that looks like one. */
function boundaryOf(type: string, body: readonly Line[]): string | undefined {
  const named = parameterOf(type, 'boundary')
  if (named !== undefined && named !== '' && body.some(({ text }) => text.startsWith(`--${named}`))) return named
  return body
    .find(({ text }) => /^--[^\s-]/.test(text) || /^--\S{5,}/.test(text))
    ?.text.slice(2)
    .trimEnd()
}

function decodePart(entity: Entity, type: string, span: Span, reading: Reading): MimePart | undefined {
  const contentType = (type.split(';', 1)[0] ?? '').trim().toLowerCase()
  const filename = parameterOf(entity.headers.get('content-disposition') ?? '', 'filename')
  const mergeType = entity.headers.get('merge-type') ?? entity.headers.get('x-merge-type')
  const encoding = (entity.headers.get('content-transfer-encoding') ?? '7bit').trim().toLowerCase()
  if (['7bit', '8bit', 'binary', ''].includes(encoding)) {
    return { contentType, filename, mergeType, lines: entity.body, encodedSpan: undefined }
  }
  const decoded = decodeBody(entity.body, encoding)
  const isCompressed = decoded !== undefined && GZIP_TYPES.test(contentType)
  const bytes = isCompressed ? decompress(decoded, span, reading) : decoded
  if (isCompressed && bytes === undefined) return undefined
  const charset = parameterOf(type, 'charset')?.replace(/^(us-)?ascii$/i, 'utf-8')
  const found = bytes?.length ? decodeEncodedPart(bytes, `A part of type ${contentType}`, span, charset) : undefined
  if (found === undefined) {
    const message = `A part of type ${contentType} is not ${encoding}-encoded text and is ignored`
    reading.problems.add('mime-invalid', span, message, 'Regenerate the message with plain-text parts.')
    return undefined
  }
  for (const { message, hint } of found.diagnostics) reading.problems.add('not-utf8', span, message, hint)
  // cloud-init detects the format of a decompressed part by its first line, and drops its Merge-Type.
  const format = isCompressed ? { contentType: 'text/plain', mergeType: undefined } : { contentType, mergeType }
  return { ...format, filename, lines: splitLines(found.text), encodedSpan: span }
}

function decompress(bytes: Uint8Array, span: Span, reading: Reading): Uint8Array | undefined {
  const { content, failure } = gunzip(bytes, reading.remainingBytes)
  reading.remainingBytes -= content.length
  if (failure === undefined) return content
  const [reason, hint] =
    failure === 'invalid'
      ? ['is not valid gzip data', 'Regenerate the message.']
      : [`exceeds the limit of ${MAX_CONTEXT_BYTES} bytes for all such parts`, 'Download large files in a script.']
  reading.problems.add('mime-invalid', span, `A compressed part ${reason} and is ignored`, hint)
  return undefined
}

function decodeBody(body: readonly Line[], encoding: string): Uint8Array | undefined {
  if (encoding === 'base64') return decodeBase64Leniently(body.map((line) => line.text).join(''))
  if (encoding === 'quoted-printable') return decodeQuotedPrintable(body)
  return undefined
}

/** Decodes quoted-printable lines. An invalid `=` sequence is kept, as RFC 2045 recommends. */
function decodeQuotedPrintable(body: readonly Line[]): Uint8Array {
  const encoder = new TextEncoder()
  const bytes: number[] = []
  for (const line of body) {
    const text = line.text.trimEnd()
    const isSoft = text.endsWith('=')
    for (const piece of (isSoft ? text.slice(0, -1) : text).split(/(=[0-9A-Fa-f]{2})/)) {
      if (piece === '') continue
      if (/^=[0-9A-Fa-f]{2}$/.test(piece)) bytes.push(Number.parseInt(piece.slice(1), 16))
      else for (const byte of encoder.encode(piece)) bytes.push(byte)
    }
    if (!isSoft && line.terminator !== '') bytes.push(0x0a)
  }
  return Uint8Array.from(bytes)
}

/** Splits headers from the body. Names are lowercased, folded lines are joined, and the first duplicate wins. */
function readEntity(lines: readonly Line[]): Entity {
  const headers = new Map<string, string>()
  let name: string | undefined
  let index = 0
  for (; index < lines.length; index += 1) {
    const text = lines[index]?.text ?? ''
    if (isBlank(text)) break
    const separator = text.indexOf(':')
    if (/^[ \t]/.test(text) && name !== undefined) headers.set(name, `${headers.get(name) ?? ''} ${text.trim()}`)
    else if (separator > 0) {
      name = text.slice(0, separator).trim().toLowerCase()
      if (!headers.has(name)) headers.set(name, text.slice(separator + 1).trim())
    }
  }
  return { headers, body: lines.slice(index + 1) }
}

/** Bodies between the boundary lines; a missing last boundary ends at the end. */
function splitAt(lines: readonly Line[], boundary: string): readonly (readonly Line[])[] {
  const bodies: Line[][] = []
  let isOpen = false
  for (const line of lines) {
    const text = line.text.startsWith(`--${boundary}`) ? line.text.trimEnd() : ''
    if (text === `--${boundary}--` || text === `--${boundary}`) {
      dropLastBreak(bodies.at(-1))
      if (text !== `--${boundary}`) break
      bodies.push([])
      isOpen = true
    } else if (isOpen) bodies.at(-1)?.push(line)
  }
  return bodies
}

/** The line end before a boundary belongs to the boundary (RFC 2046). */
function dropLastBreak(body: Line[] | undefined): void {
  const last = body?.pop()
  if (last !== undefined) body?.push({ ...last, terminator: '' })
}

function parameterOf(header: string, name: string): string | undefined {
  const match = new RegExp(`;\\s*${name}\\s*=\\s*(?:"([^"]*)"|([^\\s;"]+))`, 'i').exec(header)
  return match?.[1] ?? match?.[2]
}

function bodySpan(body: readonly Line[]): Span {
  const first = body[0]
  const last = body.at(-1)
  if (first === undefined || last === undefined) return START
  return body.length === 1 ? spanOf(first) : spanFrom(first, last)
}
