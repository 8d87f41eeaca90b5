import type { InstanceFacts } from '../../resources/facts.ts'
import type { Resource } from '../../resources/resource.ts'
import { shellAssignment } from '../../resources/shell-assignment.ts'
import type { TextEdit } from '../../resources/text-edit.ts'
import { unquote } from '../../sections/option-values.ts'
import { planCvmfsClient, proxyEdits } from '../cvmfs-client.ts'
import { variableList } from './environment.ts'
import type { CernvmSettings } from './settings.ts'

const SITE_CONF = '/etc/cernvm/site.conf'

/** Options that are stored verbatim, with their variable names. */
const RECORDED: readonly (readonly [option: string, variable: string])[] = [
  ['contextualization_command', 'CERNVM_CONTEXTUALIZATION_COMMAND'],
  ['screenres', 'CERNVM_SCREEN_RES'],
  ['edition', 'CERNVM_EDITION'],
  ['keyboard', 'CERNVM_KEYBOARD'],
  ['griduiversion', 'CERNVM_GRID_UI_VERSION'],
  ['swap_size', 'CERNVM_SWAP_SIZE'],
  ['desktop_icons', 'CERNVM_DESKTOP_ICONS'],
]

/**
 * Plans the site file from which images read the context's settings. An empty option removes its variable, and a
 * missing option leaves it unchanged.
 */
export function planSiteFile(settings: CernvmSettings): Resource {
  const origin = { plugin: 'cernvm', span: settings.span }
  return { kind: 'edit', path: SITE_CONF, edits: siteEdits(settings), whenMissing: 'create', mode: 0o644, origin }
}

/** Whether the section has settings for the CernVM-FS client. */
export function usesCvmfs(settings: CernvmSettings): boolean {
  return settings.repositories.length + settings.extraRepositories.length + cvmfsEdits(settings).length > 0
}

/** Plans the CernVM-FS client, which the old image had built in, if the section has settings for it. */
export function planCvmfs(settings: CernvmSettings, facts: InstanceFacts): readonly Resource[] {
  if (!usesCvmfs(settings)) return []
  const { repositories, extraRepositories, span } = settings
  return planCvmfsClient({ repositories, extraRepositories, edits: cvmfsEdits(settings) }, facts, {
    plugin: 'cernvm',
    span,
  })
}

function siteEdits(settings: CernvmSettings): readonly TextEdit[] {
  const { find, users, shell, isXdmStarted, isAutoLogin } = settings
  const edits: TextEdit[] = []
  if (find('organisations') !== undefined) {
    edits.push(shellAssignment('CERNVM_ORGANISATION', settings.organisations.join(',')))
  }
  for (const [option, variable] of RECORDED) {
    const found = find(option)
    if (found === undefined) continue
    edits.push(shellAssignment(variable, unquote(found.value)))
  }
  if (find('startxdm') !== undefined) edits.push(shellAssignment('CERNVM_START_XDM', onOff(isXdmStarted)))
  if (find('services') !== undefined) {
    edits.push(shellAssignment('CERNVM_SERVICES', settings.services.map(({ text }) => text).join(',')))
  }
  if (find('environment') !== undefined) {
    edits.push(shellAssignment('CERNVM_ENVIRONMENT_VARS', variableList(settings.environment)))
  }
  const [first] = users
  if (first !== undefined) {
    edits.push(shellAssignment('CERNVM_USER', first.name), shellAssignment('CERNVM_USER_GROUP', first.group))
  }
  edits.push(shellAssignment('CERNVM_USER_SHELL', shell), shellAssignment('CERNVM_AUTOLOGIN', onOff(isAutoLogin)))
  return edits
}

function cvmfsEdits({ find }: CernvmSettings): readonly TextEdit[] {
  const entitlement = unquote(find('entitlement_key')?.value ?? '')
  return [
    ...(entitlement === '' ? [] : [shellAssignment('CVMFS_ENTITLEMENT_KEY', entitlement, { isSecret: true })]),
    ...proxyEdits(unquote(find('proxy')?.value ?? '')),
  ]
}

function onOff(value: boolean | undefined): string | undefined {
  if (value === undefined) return undefined
  return value ? 'on' : 'off'
}
