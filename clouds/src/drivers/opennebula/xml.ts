import { SaxesParser } from 'saxes'
import { CloudError } from '../../cloud/cloud-error.ts'

/** An XML element. Attributes are dropped, because OpenNebula uses none. */
export interface XmlElement {
  readonly name: string
  /** The element's own text, excluding that of its children. */
  readonly text: string
  readonly children: readonly XmlElement[]
}

interface OpenElement extends XmlElement {
  text: string
  readonly children: OpenElement[]
}

/** Maximum nesting depth, far beyond what OpenNebula produces. */
const MAX_DEPTH = 32
/** Maximum number of elements. A page of VMs has about 20,000. */
const MAX_ELEMENTS = 1_000_000
/** Characters that are illegal in XML, but that OpenNebula copies from user input anyway. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is looked for
const ILLEGAL_XML_CHARS = /[\u0000-\u0008\u000b\u000c\u000e-\u001f\ufffe\uffff]/g

/**
 * Parses an XML document. DOCTYPEs are rejected, which rules out entity expansion and external fetches.
 *
 * @throws {CloudError} unavailable - the text is not XML, or exceeds the depth or element limit
 */
export function parseXml(text: string): XmlElement {
  const top: OpenElement = { name: '', text: '', children: [] }
  const open = [top]
  let elements = 0
  const add = (piece: string) => {
    const last = open.at(-1)
    if (last !== undefined) last.text += piece
  }
  const parser = new SaxesParser()
  parser.on('error', throwInvalidXml)
  parser.on('doctype', () => throwInvalidXml(new Error('it has a document type')))
  parser.on('opentag', ({ name }) => {
    elements += 1
    if (open.length > MAX_DEPTH || elements > MAX_ELEMENTS) throwInvalidXml(new Error('it has too many elements'))
    const element = { name, text: '', children: [] }
    open.at(-1)?.children.push(element)
    open.push(element)
  })
  parser.on('closetag', () => void open.pop())
  parser.on('text', add)
  parser.on('cdata', add)
  parser.write(text.replace(ILLEGAL_XML_CHARS, '')).close()
  const [root] = top.children
  return root ?? throwInvalidXml(new Error('it is empty'))
}

/** Returns the descendant at a path of element names. */
export function childAt(element: XmlElement | undefined, ...path: readonly string[]): XmlElement | undefined {
  return path.reduce((at, name) => at?.children.find((child) => child.name === name), element)
}

/** Returns the text at a path, or undefined if it is missing or empty. */
export function textAt(element: XmlElement | undefined, ...path: readonly string[]): string | undefined {
  return childAt(element, ...path)?.text.trim() || undefined
}

/** Returns the number at a path, or undefined if there is none. */
export function numberAt(element: XmlElement | undefined, ...path: readonly string[]): number | undefined {
  const text = textAt(element, ...path)
  return text === undefined || Number.isNaN(Number(text)) ? undefined : Number(text)
}

/** Escapes text for use as element content. */
export function escapeXml(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;')
}

function throwInvalidXml({ message }: Error): never {
  throw new CloudError('unavailable', `The cloud's response is not valid XML: ${message}`, {
    hint: 'Check that "endpoint" points to the XML-RPC API, not to a web page or proxy.',
  })
}
