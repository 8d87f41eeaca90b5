import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { hideSecrets } from './hide-secrets.ts'
import {
  addressOf,
  type CommandResource,
  type EditResource,
  type FileResource,
  type Ownership,
  type PasswordResource,
  type Resource,
  type ScriptResource,
  type ServiceResource,
  type SshKeyResource,
  type UserResource,
} from './resource.ts'
import type { TextEdit } from './text-edit.ts'

const MASK = '••••••'
/** Longest value or argument that a description shows. */
const MAX_SHOWN = 60
/** Most edits of one file that a description lists. */
const MAX_EDITS_SHOWN = 12

/** A resource as one line for people; secrets are masked, control characters replaced. */
export function describeResource(resource: Resource): string {
  return hideSecrets(printable(describe(resource)), resource.secrets ?? [])
}

function describe(resource: Resource): string {
  switch (resource.kind) {
    case 'file':
      return describeFile(resource)
    case 'edit':
      return describeEditResource(resource)
    case 'directory':
      return `directory ${resource.path} (${octal(resource.mode)} ${ownership(resource.owner)})`
    case 'link':
      return `link ${resource.path} -> ${resource.target}`
    case 'group':
      return `${resource.isSystem ? 'system group' : 'group'} ${resource.name}`
    case 'user':
      return describeUser(resource)
    case 'password':
      return describePassword(resource)
    case 'ssh-key':
      return describeSshKey(resource)
    case 'service':
      return `service ${resource.unit} enabled and started${restarts(resource)}`
    case 'hostname':
      return `host name ${resource.name}`
    case 'swap':
      return `swap file ${resource.path} (${resource.sizeMiB} MiB)`
    case 'sysctl':
      return `kernel parameter ${resource.key} = ${shorten(resource.value, MAX_SHOWN)}`
    case 'command':
      return describeCommand(resource)
    case 'script':
      return describeScript(resource)
  }
}

function describeTextEdit(edit: TextEdit): string {
  switch (edit.edit) {
    case 'set':
      if (edit.value === undefined) return `without ${edit.key}`
      return `${edit.key}${edit.separator}${edit.isSecret === true ? MASK : shorten(edit.value, MAX_SHOWN)}`
    case 'first-line':
      return `first line "${shorten(edit.line, MAX_SHOWN)}"`
    case 'line':
      return `line "${shorten(edit.line, MAX_SHOWN)}"`
    case 'remove-matching':
      return `no line like ${shorten(edit.pattern, MAX_SHOWN)}`
    case 'replace-first':
      return `line "${shorten(edit.line, MAX_SHOWN)}" in place of the old one`
  }
}

function contentOf({ content }: FileResource): string {
  if (content instanceof Secret) return `secret content ${MASK}`
  return 'copyOf' in content ? `copy of ${content.copyOf}` : `${content.byteLength} bytes`
}

function describeFile(resource: FileResource): string {
  return `file ${resource.path} (${octal(resource.mode)} ${ownership(resource.owner)}, ${contentOf(resource)})`
}

function describeEditResource(resource: EditResource): string {
  const shown = resource.edits.slice(0, MAX_EDITS_SHOWN).map(describeTextEdit)
  if (resource.edits.length > shown.length) shown.push(`and ${resource.edits.length - shown.length} more`)
  const condition = resource.whenMissing === 'skip' || resource.whenMissing === 'warn' ? ' (if it exists)' : ''
  return `edit ${resource.path}${condition}: ${shown.join(', ')}`
}

function describeUser(resource: UserResource): string {
  const parts = [`group ${resource.group}`, `shell ${resource.shell}`]
  if (resource.groups.length > 0) parts.push(`also in ${resource.groups.join(', ')}`)
  if (resource.groupsWhenCreated.length > 0) parts.push(`when created in ${resource.groupsWhenCreated.join(', ')}`)
  return `user ${resource.name} (${parts.join('; ')})`
}

function describePassword(resource: PasswordResource): string {
  switch (resource.password.form) {
    case 'plain':
      return `password of ${resource.user}: ${MASK}`
    case 'hash':
      return `password of ${resource.user}: ${MASK} (given as a hash)`
    case 'generated':
      return `password of ${resource.user}: random and never shown, unless the account has one`
    case 'locked':
      return `password of ${resource.user}: locked`
  }
}

/** The kind and name of an address, for messages about a resource. */
export function describeAddress(resource: Resource): string {
  // The address of a key holds all of it; the account is enough here.
  if (resource.kind === 'ssh-key') return `an ssh key of ${resource.user}`
  return addressOf(resource)
    .replace(/^path:/, '')
    .replace(':', ' ')
}

function describeSshKey(resource: SshKeyResource): string {
  const [type = '', material = '', ...comment] = resource.key.split(/\s+/)
  const label = comment.length > 0 ? ` "${shorten(comment.join(' '), MAX_SHOWN)}"` : ''
  return `ssh key of ${resource.user}: ${type} …${material.slice(-8)}${label}`
}

function describeCommand(resource: CommandResource): string {
  const args = resource.argv.map((token) => (/[\s"']/.test(token) || token === '' ? JSON.stringify(token) : token))
  const account = resource.runAs === undefined ? '' : ` as ${resource.runAs}`
  const completion =
    'creates' in resource.completion ? `unless ${resource.completion.creates} exists` : 'once for this context'
  return `command ${shorten(args.join(' '), 2 * MAX_SHOWN)}${account}, ${completion}`
}

function describeScript(resource: ScriptResource): string {
  const lines = resource.text.reveal().split('\n').length - 1
  const location = resource.phase === 'before' ? 'before everything else' : 'after everything else'
  const mode = resource.interpreter.posix ? ' (POSIX mode)' : ''
  const { program, flags = [] } = resource.interpreter
  return `script of ${lines} lines ${location}, by ${[program, ...flags].join(' ')}${mode}, once for this context`
}

function restarts({ restartOn, reloadOn = [] }: ServiceResource): string {
  const restart = restartOn.length === 0 ? '' : `, again when ${restartOn.join(' or ')} changed`
  return reloadOn.length === 0 ? restart : `${restart}, reloaded when ${reloadOn.join(' or ')} changed`
}

function ownership(owner: Ownership): string {
  return `${owner.user ?? 'root'}:${owner.group ?? 'root'}`
}

function octal(mode: number): string {
  return mode.toString(8).padStart(4, '0')
}
