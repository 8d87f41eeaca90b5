import { readCloudConfig } from '../cloud-config/read-yaml.ts'
import { childOf, scalarsIn } from '../config-node.ts'
import type { ProblemList } from '../diagnostics/problem.ts'
import { type Line, splitLines } from '../text.ts'
import { MAX_PARTS, type MimePart } from './mime-parser.ts'
import { typeByMarker } from './mime-parts.ts'

/** Reads a `#cloud-config-archive`, which is a multipart message written as a YAML list. */
export function readArchive(lines: readonly Line[], problems: ProblemList): readonly MimePart[] {
  const { root, span } = readCloudConfig(lines, problems, 'parts')
  const list = childOf(root, 'parts')
  if (list?.kind !== 'list' || list.items.length > MAX_PARTS) {
    if (root !== undefined)
      problems.add('yaml-invalid', span, `An archive must be a list of at most ${MAX_PARTS} parts`)
    return []
  }
  return list.items.map((item) => {
    const field = (key: string) => scalarsIn(childOf(item, key))[0]?.scalar.text
    const text = item.kind === 'scalar' ? item.text : (field('content') ?? '')
    const contentType =
      field('type') ?? typeByMarker(text) ?? (/^\s*#!/.test(text) ? 'text/x-shellscript' : 'text/cloud-config')
    const headers = { contentType, filename: field('filename'), mergeType: field('Merge-Type') }
    return { ...headers, lines: splitLines(text), encodedSpan: item.span }
  })
}
