import { splitBootBlock } from './boot/boot-block.ts'
import { readGlidein } from './boot/glidein.ts'
import { splitBlocks, startsAsCloudConfig } from './cloud-config/find-blocks.ts'
import { readCloudConfig } from './cloud-config/read-yaml.ts'
import { isBootstrap, keepForeign, mergeParts, NOTHING, relocate } from './context-parts.ts'
import { readContextSh, type ShellVariable } from './context-sh.ts'
import type { Diagnostic } from './diagnostics/diagnostic.ts'
import { createProblemList, type ProblemList, problem, sortProblems } from './diagnostics/problem.ts'
import type { ContextDocument, ContextParts, ForeignPart } from './document.ts'
import { decodeBase64Leniently, isGzip, undoBase64 } from './encoding/base64.ts'
import { decodeEncodedPart } from './encoding/encoded-part.ts'
import { withoutIndentation } from './ini/indentation.ts'
import { readIni } from './ini/ini-reader.ts'
import { knownHeader } from './known-sections.ts'
import { readArchive } from './mime/archive.ts'
import { isMime, type MimePart } from './mime/mime-parser.ts'
import { readMessage, readParts, textOf, typeByMarker } from './mime/mime-parts.ts'
import { splitScripts } from './scripts/script.ts'
import { findUnsupported, isTemplateHeader } from './template.ts'
import { isBlank, type Line, type Span, START, spanFrom, spanOf, splitLines } from './text.ts'

/** Maximum nesting depth of encoded texts. */
const MAX_DEPTH = 4
/** Maximum number of cloud-configs per context, since each may take a while to parse. */
const MAX_CLOUD_CONFIGS = 10

/**
 * Parses a context into its parts. Pure, linear in time, and never throws. Printing the document returns the original
 * text for any input. `diagnostics` has all problems, including those of `ini`, in text order.
 *
 * @param found - diagnostics from decoding the raw bytes, to report together with the rest
 */
export function decodeContext(text: string, found: readonly Diagnostic[] = []): ContextDocument {
  const lines = splitLines(text)
  const { diagnostics, ...parts } = readText(lines, { depth: 0, budget: { cloudConfigs: MAX_CLOUD_CONFIGS } })
  return { ...parts, lines, diagnostics: sortProblems([...found, ...diagnostics]) }
}

/** Parses one part of a MIME message. */
export function decodePart(part: MimePart): ContextParts {
  return readParts([part], innerReader({ depth: 0, budget: { cloudConfigs: MAX_CLOUD_CONFIGS } }))
}

function innerReader({ depth, budget }: Reading) {
  return (lines: readonly Line[], isCloudConfig: boolean) =>
    readText(lines, { depth: depth + 1, budget, isCloudConfig })
}

interface Reading {
  /** Nesting depth of encoded texts. */
  readonly depth: number
  /** Shared by all parts of the context. */
  readonly budget: { cloudConfigs: number }
  /** Whether the MIME type says that the text is a cloud-config, so that it needs no marker. @default false */
  readonly isCloudConfig?: boolean
}

function readText(written: readonly Line[], reading: Reading): ContextParts {
  const problems = createProblemList()
  const lines = withoutIndentation(withoutBoms(written, problems), problems)
  const reported: ContextParts = { ...NOTHING, diagnostics: problems.all() }
  return mergeParts(reported, readPlainText(lines, reading))
}

function readPlainText(lines: readonly Line[], reading: Reading): ContextParts {
  const { depth } = reading
  const first = lines.find(({ text }) => !isBlank(text))
  const last = lines.at(-1)
  if (first === undefined || last === undefined) return NOTHING
  if (isSealed(first.text)) {
    const hint = 'Decrypt it with its passphrase or key first.'
    const message = 'The text is encrypted and cannot be read as a context'
    return { ...NOTHING, diagnostics: [problem('sealed', spanOf(first), message, hint)] }
  }
  const span = spanFrom(first, last)
  const text = textOf(lines)
  const pilot = readGlidein(text)
  if (pilot !== undefined) {
    const message = 'The text is the argument of a glideinWMS pilot; only its proxies are used'
    return { ...NOTHING, bootBlock: { settings: pilot, span }, diagnostics: [problem('glidein-pilot', span, message)] }
  }
  const packed = depth < MAX_DEPTH ? undoBase64(text) : undefined
  if (packed !== undefined) return readEncoded(packed, span, reading)
  if (isMime(lines)) return readMessage(lines, innerReader(reading))
  const variables = depth < MAX_DEPTH ? readContextSh(lines) : undefined
  if (variables !== undefined) return readVariables(variables, reading)
  if (isBootstrap(text) && text.startsWith('#!'))
    return keepForeign(foreignPart('text/x-shellscript', lines), span, true)
  return readContext(lines, reading)
}

/** Reads the sections, scripts, cloud-configs and boot block of one text, and any cloud-init content above them. */
function readContext(all: readonly Line[], reading: Reading): ContextParts {
  const { isCloudConfig = false } = reading
  const { foreign, lines } = splitCloudInit(all, reading)
  const problems = createProblemList()
  const { scripts, rest } = splitScripts(lines, problems)
  const yaml = splitBlocks(
    rest,
    scripts.length === 0 && foreign === undefined && (isCloudConfig || startsAsCloudConfig(rest)),
  )
  const cloudConfigs = yaml.blocks.flatMap((block) => readBlock(block, reading, problems))
  const boot = splitBootBlock(yaml.rest, problems)
  const ini = readIni(boot.rest)
  const diagnostics = [...problems.all(), ...ini.diagnostics]
  const own = { ...NOTHING, scripts, ini, cloudConfigs, bootBlock: boot.block, diagnostics }
  return foreign === undefined ? own : mergeParts(foreign, own)
}

function readBlock(block: readonly Line[], { budget }: Reading, problems: ProblemList): ContextParts['cloudConfigs'] {
  budget.cloudConfigs -= 1
  if (budget.cloudConfigs >= 0) return [readCloudConfig(block, problems)]
  const message = `A context can have at most ${MAX_CLOUD_CONFIGS} cloud-configs`
  if (budget.cloudConfigs === -1)
    problems.add('yaml-invalid', block[0] ? spanOf(block[0]) : START, message, 'Combine them.')
  return []
}

/** Reads a text that was encoded inside another one. All its spans point at `span`. */
function readEncoded(bytes: Uint8Array, span: Span, reading: Reading): ContextParts {
  const found = isGzip(bytes) ? undefined : decodeEncodedPart(bytes, 'The base64-encoded text', span)
  if (found === undefined) {
    const message = 'The text is base64-encoded binary data; nothing in it is used'
    const hint = 'Decode it first: base64 -d FILE, then gunzip if it is compressed.'
    return { ...NOTHING, diagnostics: [problem('nothing-used', span, message, hint)] }
  }
  const parts = relocate(readText(splitLines(found.text), { ...reading, depth: reading.depth + 1 }), span)
  const message = 'The text is base64-encoded and was decoded'
  return {
    ...parts,
    diagnostics: [problem('encoded-again', span, message), ...found.diagnostics, ...parts.diagnostics],
  }
}

const USER_DATA = ['EC2_USER_DATA', 'USER_DATA', 'USERDATA']
const KEYS = ['PUBLIC_KEY', 'SSH_PUBLIC_KEY', 'SSH_KEY', 'ROOT_PUBKEY']
const HARMLESS = ['ONE_CONTEXT_PATH', 'USERDATA_ENCODING', 'USER_DATA_ENCODING', 'VM_CONTEXT_UUID', 'VM_CONTEXT_NAME']

/** Extracts the context and SSH keys from a `context.sh`. The other variables are for the image's network scripts. */
function readVariables(variables: ReadonlyMap<string, ShellVariable>, reading: Reading): ContextParts {
  const problems = createProblemList()
  const data = USER_DATA.map((name) => variables.get(name)).find((one) => one !== undefined && !isBlank(one.value))
  const publicKeys = KEYS.flatMap((name) => keysIn(variables.get(name)?.value ?? ''))
  const others = [...variables.keys()].filter((name) => ![...USER_DATA, ...KEYS, ...HARMLESS].includes(name))
  const [firstOther] = others
  if (firstOther !== undefined) {
    const message = `Only the context and the SSH keys in this context.sh are used, not ${others.slice(0, 10).join(', ')}`
    problems.add('variable-not-used', variables.get(firstOther)?.span ?? START, message)
  }
  const own = { ...NOTHING, publicKeys, diagnostics: problems.all() }
  if (data === undefined) return own
  const bytes = undoBase64(data.value) ?? new TextEncoder().encode(data.value)
  const inner = readEncoded(bytes, data.span, reading)
  return mergeParts(own, { ...inner, diagnostics: inner.diagnostics.filter(({ code }) => code !== 'encoded-again') })
}

/** Splits SSH keys, one per line. CernVM Online stored them as base64. */
function keysIn(value: string): readonly string[] {
  const text = value.includes(' ') ? value : new TextDecoder().decode(decodeBase64Leniently(value))
  return text.split('\n').filter((line) => line.trim() !== '')
}

function isSealed(firstLine: string): boolean {
  return firstLine.startsWith('-----BEGIN AGE ENCRYPTED FILE-----') || firstLine.startsWith('ENCRYPTED:')
}

/** Strips byte order marks from the start of lines, where concatenated files have them. The document keeps them. */
function withoutBoms(lines: readonly Line[], problems: ProblemList): readonly Line[] {
  const marked = lines.find(({ text }) => text.startsWith('\ufeff'))
  if (marked === undefined) return lines
  const what = marked.number === 1 ? 'text' : 'line'
  const location = marked.number === 1 ? START : spanOf(marked, 0, 1)
  problems.add(
    'byte-order-mark',
    location,
    `The ${what} starts with a byte order mark, which is skipped`,
    'Save the text without it.',
  )
  return lines.map((line) =>
    line.text.startsWith('\ufeff') ? { ...line, text: line.text.slice(1), offset: line.offset + 1, shift: 1 } : line,
  )
}

/** If the text starts like cloud-init input, splits off everything above the first known section. */
function splitCloudInit(
  lines: readonly Line[],
  reading: Reading,
): { readonly foreign?: ContextParts; readonly lines: readonly Line[] } {
  const first = lines.find(({ text }) => !isBlank(text) && !/^---\s*$/.test(text))
  const type = isBootstrap(textOf(lines.slice(0, 2))) ? 'text/cloud-config' : typeByMarker(first?.text ?? '')
  if (first === undefined || type === undefined) return { lines }
  const header = lines.findIndex((line) => knownHeader(line.text) !== undefined)
  const count = header === -1 ? lines.length : header
  if (isTemplateHeader(first.text))
    return {
      foreign: readTemplate(first, lines.slice(lines.indexOf(first) + 1, count), reading),
      lines: lines.slice(count),
    }
  if (type === 'text/cloud-config-archive' && reading.budget.cloudConfigs > 0) {
    reading.budget.cloudConfigs -= 1
    const problems = createProblemList()
    const entries = readParts(readArchive(lines.slice(0, count), problems), innerReader(reading))
    return { foreign: mergeParts(entries, { ...NOTHING, diagnostics: problems.all() }), lines: lines.slice(count) }
  }
  const part = foreignPart(type, lines.slice(0, count))
  return { foreign: keepForeign(part, spanOf(first), true), lines: lines.slice(count) }
}

/** Reads a Jinja template as the cloud-config or script that it renders to. Its variables are substituted in planning. */
function readTemplate(header: Line, body: readonly Line[], reading: Reading): ContextParts {
  const lines = [header, ...body]
  const span = spanFrom(header, body.at(-1) ?? header)
  const refuse = (diagnostic: Diagnostic): ContextParts => ({
    ...NOTHING,
    foreignParts: [{ ...foreignPart('text/jinja2', lines), span }],
    diagnostics: [diagnostic],
  })
  const unsupported = findUnsupported(body)
  if (unsupported !== undefined) return refuse(unsupported)
  if (reading.isCloudConfig === true || startsAsCloudConfig(body)) {
    const problems = createProblemList()
    return { ...NOTHING, cloudConfigs: readBlock(lines, reading, problems), diagnostics: problems.all() }
  }
  const start = textOf(body).trimStart()
  const type = start.startsWith('#!') ? 'text/x-shellscript' : typeByMarker(start)
  if (type === 'text/x-shellscript' || type === 'text/cloud-boothook')
    return keepForeign({ ...foreignPart(type, body), isTemplate: true }, span, true)
  const hint = 'Start the next line with "#cloud-config", "#!" or "#cloud-boothook".'
  return refuse(
    problem('template-unsupported', spanOf(header), 'This template is not a cloud-config or a script', hint),
  )
}

function foreignPart(contentType: string, lines: readonly Line[]): Omit<ForeignPart, 'span'> {
  return { contentType, filename: undefined, text: textOf(lines) }
}
