import { Secret } from '@muster/protocol/secret.ts'
import { sha256 } from '@noble/hashes/sha2.js'
import { utf8ToBytes } from '@noble/hashes/utils.js'
import type { InstanceFacts } from '../../resources/facts.ts'
import type { Resource } from '../../resources/resource.ts'
import { dropInOf, ORIGIN, ownedBy, textFile } from './layout.ts'
import type { SlurmSettings } from './settings.ts'

/** The key with which MUNGE authenticates the machines of a cluster. */
export const MUNGE_KEY = '/etc/munge/munge.key'

/** Every message to or from the head passes through MUNGE, which has two threads by default. */
const MORE_THREADS = ['[Service]', 'ExecStart=', 'ExecStart=/usr/sbin/munged --num-threads=10 $OPTIONS']

/** MUNGE needs a key of at least 32 bytes, so the secret is hashed to a fixed length. */
export function planMunge({ mungeKey, role }: SlurmSettings, { cluster }: InstanceFacts): readonly Resource[] {
  const content = new Secret(sha256(utf8ToBytes(`munge ${mungeKey.reveal()}`)).toHex())
  const dropIns = role === 'head' && cluster?.sizedFor !== undefined ? [textFile(dropInOf('munge'), MORE_THREADS)] : []
  return [
    ...dropIns,
    { kind: 'file', path: MUNGE_KEY, content, mode: 0o400, owner: ownedBy('munge'), origin: ORIGIN },
    { kind: 'service', unit: 'munge', restartOn: [MUNGE_KEY, ...dropIns.map(({ path }) => path)], origin: ORIGIN },
  ]
}
