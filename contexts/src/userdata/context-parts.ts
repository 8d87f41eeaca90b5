import { EMPTY_BLOCK } from './boot/boot-block.ts'
import { relocatePart } from './config-node.ts'
import { createProblemList, problem } from './diagnostics/problem.ts'
import type { ContextParts, ForeignPart } from './document.ts'
import type { IniPart, Option, Section } from './ini/ini.ts'
import { SCRIPT_START } from './scripts/script-start.ts'
import type { Span } from './text.ts'

/** The parts of an empty text. */
export const NOTHING: ContextParts = {
  scripts: [],
  ini: { sections: new Map(), diagnostics: [] },
  cloudConfigs: [],
  bootBlock: EMPTY_BLOCK,
  foreignParts: [],
  publicKeys: [],
  diagnostics: [],
}

/** Points all spans at one location. Used for text that was decoded from an encoded part. */
export function relocate(parts: ContextParts, span: Span): ContextParts {
  const { scripts, ini, bootBlock, diagnostics } = parts
  return {
    ...parts,
    scripts: scripts.map((script) => ({ ...script, span })),
    ini: {
      sections: new Map(Array.from(ini.sections, ([name, section]) => [name, relocateSection(section, span)])),
      diagnostics: [],
    },
    cloudConfigs: parts.cloudConfigs.map((part) => relocatePart(part, span)),
    foreignParts: parts.foreignParts.map((part) => ({ ...part, span })),
    bootBlock: { ...bootBlock, span: bootBlock.span === undefined ? undefined : span },
    diagnostics: diagnostics.map((one) => {
      return { ...one, span, message: withEncodedLine(one.message, one.span.start.line) }
    }),
  }
}

/**
 * Appends the line number within the decoded text to a message, since its span cannot show it. The innermost text wins.
 */
export function withEncodedLine(message: string, line: number | undefined): string {
  return line === undefined || message.endsWith(ENCODED) ? message : `${message} (line ${line}${ENCODED}`
}

const ENCODED = ' of the decoded text)'

function relocateSection(section: Section, span: Span): Section {
  const options = Array.from(section.options, ([key, option]): [string, Option] => [
    key,
    { ...option, keySpan: span, valueSpan: span, encodedLine: option.encodedLine ?? option.keySpan.start.line },
  ])
  return { name: section.name, span, options: new Map(options) }
}

/** Merges two texts. Scripts are concatenated, and later options override earlier ones. */
export function mergeParts(left: ContextParts, right: ContextParts): ContextParts {
  const problems = createProblemList()
  const [second] = right.scripts
  if (left.scripts.length > 0 && second !== undefined) {
    const hint = 'Other programs may run only one of them.'
    problems.add('script-repeated', second.span, 'The context has more than one script; this one also runs', hint)
  }
  if (left.bootBlock.span !== undefined && right.bootBlock.span !== undefined) {
    problems.add('boot-block-repeated', right.bootBlock.span, 'A second boot block is ignored', 'Merge the two blocks.')
  }
  return {
    scripts: [...left.scripts, ...right.scripts],
    ini: mergeIni(left.ini, right.ini),
    cloudConfigs: [...left.cloudConfigs, ...right.cloudConfigs],
    bootBlock: left.bootBlock.span === undefined ? right.bootBlock : left.bootBlock,
    foreignParts: [...left.foreignParts, ...right.foreignParts],
    publicKeys: [...left.publicKeys, ...right.publicKeys],
    diagnostics: [...left.diagnostics, ...right.diagnostics, ...problems.all()],
  }
}

/** Options of the later part win, as in one text. */
function mergeIni(left: IniPart, right: IniPart): IniPart {
  const sections = new Map<string, Section>(left.sections)
  for (const [name, section] of right.sections) {
    const earlier = sections.get(name)
    const options = new Map<string, Option>([...(earlier?.options ?? []), ...section.options])
    sections.set(name, { name, span: earlier?.span ?? section.span, options })
  }
  return { sections, diagnostics: [...left.diagnostics, ...right.diagnostics] }
}

/** Whether a part is a script or a boothook, which Muster runs as cloud-init would. */
export function isScriptPart({ contentType, text }: Pick<ForeignPart, 'contentType' | 'text'>): boolean {
  return (
    /^text\/(?:x-shellscript(?:-per-(?:boot|instance|once))?|cloud-boothook)$/.test(contentType) && !isBootstrap(text)
  )
}

/** Wraps a part that is written for another program, with a diagnostic unless Muster runs it. */
export function keepForeign(part: Omit<ForeignPart, 'span'>, span: Span, isForCloudInit: boolean): ContextParts {
  const name = part.filename === undefined ? '' : ` ("${part.filename}")`
  const what = `A part of type ${part.contentType}${name}`
  const diagnostic = isBootstrap(part.text)
    ? problem('part-not-used', span, `${what} installs the agent and is left for cloud-init`)
    : isForCloudInit
      ? problem('part-for-cloud-init', span, `${what} is not applied by Muster`, CLOUD_INIT_HINT)
      : problem('part-not-used', span, `${what} has no known section and is ignored`)
  return { ...NOTHING, foreignParts: [{ ...part, span }], diagnostics: isScriptPart(part) ? [] : [diagnostic] }
}

const CLOUD_INIT_HINT =
  'cloud-init runs it only if this text is the user-data of a new machine. Otherwise, rewrite it as plain #cloud-config.'

/** Whether a text is the bootstrap, in either of its formats. */
export function isBootstrap(text: string): boolean {
  const [first, second] = text.split(/\r?\n/, 2)
  return (first === SCRIPT_START[0] || first === '#cloud-config') && second === SCRIPT_START[1]
}
