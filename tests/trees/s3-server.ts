import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { installFromConda } from './conda.ts'

/** The port of the server. */
export const S3_PORT = 8333

/**
 * Runs its other arguments with a private /tmp, which keeps only the folder in the first. SeaweedFS names its sockets
 * there by port, so two servers break each other even in separate networks.
 *
 * @see https://github.com/seaweedfs/seaweedfs/pull/8858
 */
const WITH_PRIVATE_TMP = `cd "$1"
mount -t tmpfs none /tmp
mkdir -p "$1"
mount --no-canonicalize --bind . "$1"
shift
exec "$@"`

/**
 * The versions in between can keep a core busy with empty messages to themselves.
 *
 * @see https://github.com/seaweedfs/seaweedfs/issues/9045
 */
const SEAWEEDFS = 'seaweedfs<4.12|>=4.21'

/** Installs SeaweedFS into a folder. */
export function installS3Server(folder: string): void {
  installFromConda({ folder: '/conda', packages: [SEAWEEDFS], links: {} }, folder, () => undefined)
}

/** Gives an installed server one S3 user. @returns the command that starts it on an address */
export function prepareS3Server(
  folder: string,
  { accessKey, secretKey }: Record<'accessKey' | 'secretKey', string>,
): (address: string) => readonly [program: string, args: readonly string[]] {
  const identity = { name: 'lab', credentials: [{ accessKey, secretKey }], actions: ['Admin', 'Read', 'Write', 'List'] }
  writeFileSync(join(folder, 's3.json'), JSON.stringify({ identities: [identity] }))
  mkdirSync(join(folder, 's3'))
  return (address) => [
    'unshare',
    [
      ...['--mount', 'sh', '-ec', WITH_PRIVATE_TMP, 'sh', folder, join(folder, 'conda/bin/weed')],
      ...['-logtostderr', 'server', `-dir=${folder}/s3`, `-ip=${address}`, '-master.volumeSizeLimitMB=64'],
      ...['-volume.max=20', '-volume.minFreeSpace=0', '-s3', `-s3.port=${S3_PORT}`, `-s3.config=${folder}/s3.json`],
    ],
  ]
}
