import { SELECTION_SCHEMA } from '../../src/plan/select-plugins.ts'
import { PLUGINS } from '../../src/plugins/registry.ts'
import type { KeySchema, PluginSchema } from '../../src/sections/schema.ts'
import { BOOT_KEY_ALIASES, BOOT_KEYS } from '../../src/userdata/boot/boot-keys.ts'
import { DIAGNOSTIC_CODES } from '../../src/userdata/diagnostics/diagnostic-codes.ts'
import { PLUGIN_ORDER } from '../../src/userdata/known-sections.ts'

/** Display name and syntax of each option type. */
const TYPE_NAMES: Readonly<Record<KeySchema['type'], string>> = {
  text: 'text',
  boolean: '`on` or `off`',
  integer: 'whole number',
  choice: 'one of the listed values',
  list: 'comma-separated list',
  users: 'list of `NAME:GROUP:PASSWORD`, separated by commas',
  environment: 'list of `NAME=VALUE`, separated by commas',
  base64: 'base64',
  icons: 'list of `NAME,BASE64`, separated by `%`',
  repositories: 'list of `NAME|SERVER|BASE64KEY`, separated by commas',
  'ssh-keys': 'list of `NAME:KEY`, separated by commas',
  command: '`USER:COMMAND`',
  check: 'a URL, `tcp:PORT`, `tcp:HOST:PORT` or `command: COMMAND`',
  'ssh-key': 'OpenSSH public key',
}

/** Renders the Markdown reference of all sections and options from their schemas. */
export function renderPluginReference(): string {
  const plugins = PLUGIN_ORDER.flatMap((name) => {
    const plugin = PLUGINS.get(name)
    if (plugin === undefined) return []
    return [`## \`[${plugin.section}]\`: ${plugin.title}\n\nPlugin \`${name}\`. ${renderSchema(plugin.schema)}`]
  })
  return [
    '# Plugins and their options',
    '',
    'Each section of a context is read by the plugin with the same name. Options are `KEY=VALUE`, one per line. Plugins run in the order listed here. Values are text unless stated otherwise. `on` can also be written `yes`, `true` or `1`, and `off` as `no`, `false` or `0`.',
    '',
    `## \`[amiconfig]\`: Plugin selection\n\n${renderSchema(SELECTION_SCHEMA)}`,
    ...plugins,
    renderBootKeys(),
    '',
  ].join('\n')
}

function renderSchema(schema: PluginSchema): string {
  return `${schema.description}\n${schema.keys.map(renderKey).join('')}`
}

function renderKey(key: KeySchema): string {
  const instead = key.instead === undefined ? '' : ` ${key.instead}`
  const aliases = (key.aliases ?? []).map((alias) => ` or \`${alias}\``).join('')
  const value = `${TYPE_NAMES[key.type]}${renderRange(key)}`
  const facts = value === 'text' ? [] : [`- Value: ${value}`]
  if (key.choices !== undefined) facts.push(`- Known values: ${key.choices.map((one) => `\`${one}\``).join(', ')}`)
  if (key.default !== undefined) facts.push(`- Default: \`${key.default}\``)
  if (key.example !== undefined) facts.push(`- Example: \`${key.key}=${key.example}\``)
  if (key.isRequired === true) facts.push('- Required')
  if (key.isSecret === true) facts.push('- Secret: never shown in plans, messages or logs')
  if (key.ignored !== undefined)
    return `\n### \`${key.key}\`${aliases}\n\n${key.description} Ignored: ${key.ignored}.${instead}\n`
  return `\n### \`${key.key}\`${aliases}\n\n${key.description}\n\n${facts.join('\n')}\n`
}

function renderRange(key: KeySchema): string {
  if (key.minimum !== undefined && key.maximum !== undefined) return `, ${key.minimum} to ${key.maximum}`
  return key.minimum === undefined ? '' : `, at least ${key.minimum}`
}

function renderBootKeys(): string {
  const rows = BOOT_KEYS.map(({ key, values, description }) => `| \`${key}\` | ${values} | ${description} |`)
  const aliases = Object.entries(BOOT_KEY_ALIASES).map(([alias, key]) => `\`${alias}\` is read as \`${key}\`.`)
  return [
    '## `[ucernvm-begin]` … `[ucernvm-end]`: Boot loader',
    '',
    'Settings for the boot loader of CernVM images, which reads them directly. Other images ignore them. Muster validates and records them, but never runs them as shell code. Keys are case-insensitive.',
    '',
    '| key | value | effect |',
    '| --- | --- | --- |',
    ...rows,
    '',
    ...aliases,
  ].join('\n')
}

/** The reference page of all diagnostics, in Markdown. */
export function renderDiagnosticReference(): string {
  const rows = Object.entries(DIAGNOSTIC_CODES)
    .toSorted(([left], [right]) => (left < right ? -1 : 1))
    .map(([code, { severity, meaning }]) => `| \`${code}\` | ${severity} | ${meaning} |`)
  return [
    '# Context diagnostics',
    '',
    'Muster reports all problems in a context together, each as `FILE:LINE:COLUMN: severity[code]: message`, usually with a hint. An `error` means that the affected part is left out; the rest is still applied unless the table says otherwise. A `warning` points to a likely mistake. An `info` needs no action. With `--strict`, any error or warning means that nothing is applied.',
    '',
    '| code | severity | meaning |',
    '| --- | --- | --- |',
    ...rows,
    '',
  ].join('\n')
}
