import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { Type } from 'typebox'
import { type AbstractField, readAbstractForm } from './abstract-form.ts'

/*
 * CernVM Online let users write an HTML form whose fields were inserted into a context. The import turns these fields
 * into parameters, from which Muster generates the form.
 */

/** The JSON format of `/context/view/ID/json`. */
const Stored = Type.Object({
  values: Type.Object({ name: Type.Optional(Type.Unknown()) }),
  enabled: Type.Optional(Type.Record(Type.String(), Type.Unknown())),
  abstract: Type.Object({ html_body: Type.String({ maxLength: 1_048_576 }) }),
})

/** An abstract context, converted to a context with parameters. */
export interface ImportedAbstract {
  readonly name: string
  readonly text: string
  /** Messages about fields that could not be imported. */
  readonly notes: readonly string[]
}

/** Maps legacy form fields to `[cernvm]` options. `""` marks an obsolete field. */
const GENERAL: Readonly<Record<string, string>> = {
  organisation: 'organisations',
  repositories: 'repositories',
  extra_repositories: 'extra_repositories',
  shell: 'shell',
  services: 'services',
  cvm_edition: 'edition',
  cvm_resolution: 'screenres',
  cvm_keyboard_layout: 'keyboard',
  cvm_startx: 'startxdm',
  x509_user: 'x509-user',
  eos_server: 'eos-server',
  config_url: '',
  cvm_version: '',
}
const USER_FIELDS = ['name', 'group', 'password']
/** Maps legacy plugin modules to section names, where they differ. */
const SECTIONS: Readonly<Record<string, string>> = { vafsetup: 'vaf-setup' }

/** Imports a CernVM Online abstract context. @returns undefined if the JSON is not one */
export function importAbstract(json: string): ImportedAbstract | undefined {
  const stored = decodeJson(Stored, json)
  if (stored === undefined) return undefined
  const fields = readAbstractForm(stored.abstract.html_body)
  const work: Work = {
    sections: new Map([['cernvm', new Map()]]),
    parameters: [],
    users: new Map(),
    notes: [],
    script: '',
  }
  for (const field of fields) addField(field, work)
  const users = [...work.users.values()].map((user) => USER_FIELDS.map((name) => user.get(name) ?? '').join(':'))
  if (users.length > 0) work.sections.get('cernvm')?.set('users', users.join(','))
  const name = typeof stored.values.name === 'string' ? stored.values.name : 'imported'
  const plugins = Object.entries(stored.enabled ?? {}).flatMap(([path, isOn]) => (isOn ? [sectionOf(path)] : []))
  return { name, text: render(work, ['cernvm', ...plugins]), notes: work.notes }
}

interface Work {
  readonly sections: Map<string, Map<string, string>>
  readonly parameters: string[]
  readonly users: Map<string, Map<string, string>>
  readonly notes: string[]
  script: string
}

function addField(field: AbstractField, work: Work): void {
  const [group = '', name = '', entry = '', part = ''] = field.path
  const general = work.sections.get('cernvm')
  if (group === 'general' && name === 'startup_script') {
    work.script = field.value
  } else if (group === 'general' && name === 'users' && USER_FIELDS.includes(part)) {
    const user = work.users.get(entry) ?? new Map<string, string>()
    work.users.set(entry, user.set(part, valueFor(field, work)))
  } else if (group === 'general' && name === 'environment' && entry !== '') {
    const before = general?.get('environment')
    const variable = `${entry}=${valueFor(field, work)}`
    general?.set('environment', before === undefined ? variable : `${before},${variable}`)
  } else if (group === 'general' && (GENERAL[name] ?? '') !== '') {
    general?.set(GENERAL[name] ?? '', valueFor(field, work))
  } else if (group === 'general' || group === 'custom' || name === '') {
    if (GENERAL[name] !== '')
      work.notes.push(`"${field.path.join('.')}" has no equivalent in a context and was skipped`)
  } else {
    const section = work.sections.get(group) ?? new Map<string, string>()
    work.sections.set(group, section.set(name, valueFor(field, work)))
  }
}

/** A fixed value, or the placeholder of a new parameter. */
function valueFor(field: AbstractField, work: Work): string {
  const { path, kind, value, choices, label } = field
  if (kind === 'fixed') return oneLine(value)
  const name = path
    .slice(1)
    .join('-')
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .replace(/^-|-$/g, '')
    .slice(0, 63)
  const isSecret = kind === 'password' || path.at(-1) === 'password'
  const type = isSecret ? 'secret' : kind === 'checkbox' ? 'boolean' : kind === 'choice' ? 'choice' : 'text'
  work.parameters.push(
    `${name} = ${type}`,
    ...(choices.length === 0 ? [] : [`${name}.choices = ${choices.map(oneLine).join(', ')}`]),
    ...(isSecret ? [] : [`${name}.default = ${oneLine(value)}`]),
    ...(label === '' ? [] : [`${name}.help = ${oneLine(label)}`]),
  )
  return `{{parameter.${name}}}`
}

function render({ sections, parameters, script }: Work, plugins: readonly string[]): string {
  const blocks = [`[amiconfig]\nplugins=${[...new Set(plugins)].join(' ')}\n`]
  if (parameters.length > 0) blocks.push(`[parameters]\n${parameters.join('\n')}\n`)
  for (const [name, options] of sections) {
    if (options.size === 0) continue
    blocks.push(`[${name}]\n${Array.from(options, ([key, value]) => `${key}=${value}\n`).join('')}`)
  }
  if (script.trim() !== '') {
    blocks.unshift(`#!/bin/sh\n. /etc/cernvm/site.conf\n${script.replaceAll('\r', '').trimEnd()}\nexit 0\n`)
  }
  return blocks.join('\n')
}

function sectionOf(path: string): string {
  const name = path.split('.').at(-2) ?? path
  return SECTIONS[name] ?? name
}

/** Normalizes a text so that it is a valid single-line value. */
function oneLine(text: string): string {
  return text.replace(/\s+/g, ' ').replaceAll(' ;', ';').trim()
}
