/** One field in the form of an abstract context. */
export interface AbstractField {
  /** Parts of its name: `values[general][shell]` is `general`, `shell`. */
  readonly path: readonly string[]
  readonly kind: 'text' | 'password' | 'checkbox' | 'choice' | 'fixed'
  readonly value: string
  readonly choices: readonly string[]
  /** The text that precedes the field. */
  readonly label: string
}

interface Tag {
  /** Lowercase. End tags include their slash. */
  readonly name: string
  readonly attributes: string
  /** The text between the previous tag and this one. */
  readonly before: string
}

const MAX_LABEL = 200
/** Elements whose content is not HTML. */
const OPAQUE: readonly string[] = ['script', 'style']

/**
 * Extracts the form fields, in order, from the HTML of a CernVM Online abstract context. Scripts and other content are
 * ignored. Runs in linear time.
 */
export function readAbstractForm(html: string): readonly AbstractField[] {
  const fields: AbstractField[] = []
  let labelText = ''
  let open: { readonly tag: string; readonly field: AbstractField } | undefined
  for (const { name, attributes, before } of visibleTags(html)) {
    if (open === undefined) labelText = `${labelText} ${before}`.slice(-4 * MAX_LABEL)
    else if (name === 'option') open = { ...open, field: withOption(open.field, attributes) }
    const ended =
      endedField(open, name, before) ?? (open === undefined ? fieldOf(name, attributes, labelText) : undefined)
    if (ended === undefined) continue
    const isWhole = name === 'input' || name.startsWith('/')
    open = isWhole ? undefined : { tag: name, field: ended }
    if (!isWhole) continue
    fields.push(ended)
    labelText = ''
  }
  return fields
}

/** Completes a select or textarea at its end tag. A textarea's value is its content. */
function endedField(open: { tag: string; field: AbstractField } | undefined, name: string, before: string) {
  if (open === undefined || name !== `/${open.tag}`) return undefined
  return open.tag === 'textarea' ? { ...open.field, value: plain(before) } : open.field
}

/** Yields the tags outside of scripts and styles. */
function* visibleTags(html: string): Generator<Tag> {
  let inside = ''
  for (const tag of tagsOf(html)) {
    if (inside === '' && !OPAQUE.includes(tag.name)) yield tag
    else if (inside === '') inside = tag.name
    else if (tag.name === `/${inside}`) inside = ''
  }
}

/** Yields tags up to the first unterminated one. */
function* tagsOf(html: string): Generator<Tag> {
  let last = 0
  for (let start = html.indexOf('<'); start !== -1; start = html.indexOf('<', last)) {
    const end = endOfTag(html, start)
    if (end === -1) return
    const [, name = '', attributes = ''] = /^(\/?[a-z][a-z0-9]*)([\s\S]*)$/i.exec(html.slice(start + 1, end)) ?? []
    yield { name: name.toLowerCase(), attributes, before: html.slice(last, start) }
    last = end + 1
  }
}

/** Returns the index of the closing `>`, skipping quoted text. */
function endOfTag(html: string, start: number): number {
  let quote = ''
  for (let at = start; at < html.length; at += 1) {
    const letter = html.charAt(at)
    if (quote !== '') quote = letter === quote ? '' : quote
    else if (letter === '>') return at
    else if (letter === '"' || letter === "'") quote = letter
  }
  return -1
}

function fieldOf(tag: string, attributes: string, labelText: string): AbstractField | undefined {
  const [group, ...path] = Array.from(attributeOf(attributes, 'name').matchAll(/[^[\]]+/g), ([part]) => part)
  if (!['input', 'select', 'textarea'].includes(tag) || group !== 'values' || path.length === 0) return undefined
  const type = attributeOf(attributes, 'type').toLowerCase()
  const kind = tag === 'select' ? 'choice' : (KINDS[type] ?? 'text')
  const isOff = kind === 'checkbox' && !/\schecked\b/i.test(attributes)
  const label = plain(labelText).replace(/\s+/g, ' ').trim().replace(/:$/, '')
  return {
    ...{ path, kind, choices: [], label: label.slice(-MAX_LABEL) },
    value: kind === 'checkbox' ? (isOff ? 'off' : 'on') : attributeOf(attributes, 'value'),
  }
}

const KINDS: Readonly<Record<string, AbstractField['kind']>> = {
  hidden: 'fixed',
  password: 'password',
  checkbox: 'checkbox',
}

function withOption(field: AbstractField, attributes: string): AbstractField {
  const choice = attributeOf(attributes, 'value')
  if (choice === '') return field
  const isChosen = field.choices.length === 0 || /\sselected\b/i.test(attributes)
  return { ...field, choices: [...field.choices, choice], value: isChosen ? choice : field.value }
}

function attributeOf(attributes: string, name: string): string {
  const [, , weakQuoted, strongQuoted, bare] =
    new RegExp(`(^|\\s)${name}\\s*=\\s*(?:"([^"]*)"|'([^']*)'|([^\\s"'>]+))`, 'i').exec(attributes) ?? []
  return plain(weakQuoted ?? strongQuoted ?? bare ?? '')
}

const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', '#39': "'", nbsp: ' ' }

function plain(text: string): string {
  return text.replace(/&(amp|lt|gt|quot|#39|nbsp);/g, (_, name: string) => ENTITIES[name] ?? '')
}
