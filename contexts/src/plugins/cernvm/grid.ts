import { Secret } from '@muster/protocol/secret.ts'
import type { Resource } from '../../resources/resource.ts'
import { shellAssignment } from '../../resources/shell-assignment.ts'
import type { TextEdit } from '../../resources/text-edit.ts'
import { parseInteger, unquote } from '../../sections/option-values.ts'
import type { ProblemList } from '../../userdata/diagnostics/problem.ts'
import { decodeBase64Text } from '../../userdata/encoding/base64.ts'
import type { Option } from '../../userdata/ini/ini.ts'
import type { Span } from '../../userdata/text.ts'
import { isAccountName, isHostAndPort, isSafePath } from '../names.ts'

/** A grid proxy to install, given as PEM text or as a path on the machine. */
export interface GridProxy {
  readonly source: { readonly pem: Secret } | { readonly path: string }
  readonly span: Span
}

/** EOS storage to mount. */
export interface EosMount {
  readonly host: string
  readonly readAheadBytes: number | undefined
  readonly readCacheBytes: number | undefined
  readonly span: Span
}

type Find = (key: string) => Option | undefined

/** The EOS server that every image already mounts. */
const DEFAULT_EOS_HOST = 'eosuser.cern.ch'
const EOS_SYSCONFIG = '/etc/sysconfig/eos'

/**
 * Reads an owner account; undefined if the option is missing or empty. If the name is invalid, the options that depend
 * on it are left out too, rather than assigned to another user.
 */
export function readOwner(
  option: Option | undefined,
  belongings: readonly (Option | undefined)[],
  problems: ProblemList,
): string | undefined {
  if (option === undefined || option.value === '') return undefined
  if (isAccountName(option.value)) return option.value
  problems.add('invalid-value', option.valueSpan, 'This is not a valid username')
  for (const owned of belongings) {
    if (owned !== undefined) problems.add('invalid-value', owned.valueSpan, 'Its owner is not a valid username')
  }
  return undefined
}

/** Reads the user's grid proxy. Inline text takes precedence over a file, as in the legacy agent. */
export function readGridProxy(find: Find, problems: ProblemList): GridProxy | undefined {
  const inline = readPem(find('x509-cert'), problems)
  const file = find('x509-cert-file')
  if (file !== undefined && file.value !== '' && !isSafePath(file.value)) {
    problems.add('invalid-value', file.valueSpan, 'This must be an absolute path without spaces or ".."')
  }
  if (inline !== undefined) return inline
  return file === undefined || file.value === '' ? undefined : { source: { path: file.value }, span: file.valueSpan }
}

/** Reads base64-encoded PEM text. */
export function readPem(option: Option | undefined, problems: ProblemList): GridProxy | undefined {
  if (option === undefined || option.value === '') return undefined
  const pem = decodeBase64Text(option.value)
  if (pem === undefined || pem === '') {
    problems.add('invalid-value', option.valueSpan, 'This is not base64-encoded text', 'Use "base64 -w0 FILE".')
    return undefined
  }
  return { source: { pem: new Secret(pem) }, span: option.valueSpan }
}

/** Plans the proxy file, named after the user's UID as grid tools expect. The suffix distinguishes the EOS proxy. */
export function planGridProxy(proxy: GridProxy | undefined, user: string, suffix: '' | '.eos'): readonly Resource[] {
  if (proxy === undefined) return []
  const content = 'path' in proxy.source ? { copyOf: proxy.source.path } : proxy.source.pem
  const path = `/tmp/x509up_u{uid}${suffix}`
  const origin = { plugin: 'cernvm', span: proxy.span }
  return [{ kind: 'file', path, uidOf: user, content, mode: 0o600, owner: { user }, origin }]
}

/** Reads the server as a host, or as a `root://` URL. */
export function readEos(find: Find, problems: ProblemList): EosMount | undefined {
  const option = find('eos-server')
  if (option === undefined || option.value === '') return undefined
  const server = unquote(option.value)
    .replace(/^root:\/\//i, '')
    .replace(/\/.*$/, '')
  if (!isHostAndPort(server) || server.startsWith('[')) {
    problems.add(
      'invalid-value',
      option.valueSpan,
      'This is not a valid EOS server',
      'For example: root://eospublic.cern.ch',
    )
  }
  return {
    host: server,
    readAheadBytes: parseInteger(find('eos-readaheadsize')?.value ?? ''),
    readCacheBytes: parseInteger(find('eos-readcachesize')?.value ?? ''),
    span: option.valueSpan,
  }
}

/**
 * Plans the EOS mount point, configuration and service. The mount is named after the first label of the host, without
 * its `eos` prefix.
 */
export function planEos(mount: EosMount | undefined, owner: string, group: string | undefined): readonly Resource[] {
  if (mount === undefined) return []
  const origin = { plugin: 'cernvm', span: mount.span }
  const name = eosMountName(mount.host)
  const path = `${EOS_SYSCONFIG}.${name}`
  const directory: Resource = {
    kind: 'directory',
    path: '/eos',
    mode: 0o755,
    owner: group === undefined ? { user: owner } : { user: owner, group },
    origin,
  }
  const service: Resource = { kind: 'service', unit: 'eosd', restartOn: [EOS_SYSCONFIG, path], origin }
  if (mount.host === DEFAULT_EOS_HOST) return [directory, service]
  const list: TextEdit = { edit: 'line', line: `EOS_FUSE_MOUNTS="$EOS_FUSE_MOUNTS ${name}"` }
  return [
    directory,
    { kind: 'edit', path, edits: eosSettings(mount, name), whenMissing: 'create', mode: 0o644, origin },
    { kind: 'edit', path: EOS_SYSCONFIG, edits: [list], whenMissing: 'create', mode: 0o644, origin },
    service,
  ]
}

function eosMountName(host: string): string {
  const [label = host] = host.replace(/:\d+$/, '').split('.')
  return label.startsWith('eos') && label.length > 3 ? label.slice(3) : label
}

function eosSettings(mount: EosMount, name: string): readonly TextEdit[] {
  const edits = [
    shellAssignment('EOS_FUSE_MGM_ALIAS', mount.host),
    shellAssignment('EOS_FUSE_MOUNTDIR', `/eos/${name}`),
  ]
  if (mount.readAheadBytes !== undefined) {
    edits.push(shellAssignment('EOS_FUSE_RDAHEAD', '1'))
    edits.push(shellAssignment('EOS_FUSE_RDAHEAD_WINDOW', `${mount.readAheadBytes}`))
  }
  if (mount.readCacheBytes !== undefined) edits.push(shellAssignment('EOS_FUSE_CACHE_SIZE', `${mount.readCacheBytes}`))
  return edits
}
