import { cpSync, mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Mirror } from '../image/mirror.ts'
import { MIRROR_ADDRESS } from '../image/recipe.ts'
import { cacheFolder } from '../machine-cache.ts'
import { outputOf, startProgram } from '../program.ts'
import { until } from '../until.ts'

const [REGISTRY, S3] = [`${MIRROR_ADDRESS}:5000`, `${MIRROR_ADDRESS}:9000`]

/** The mirrors that take the place of the internet. */
export const MIRRORS = {
  conda: `http://${MIRROR_ADDRESS}/conda`,
  pypi: `http://${MIRROR_ADDRESS}/pypi`,
  registry: `http://${REGISTRY}`,
}

/** A site's cloud-init vendor data, which sets the package mirrors on each of its machines. */
export const VENDOR_DATA = `#cloud-config
bootcmd: ["(echo conda=${MIRRORS.conda}; echo pypi=${MIRRORS.pypi}) >/etc/muster-mirrors"]`

/** The variables that give access to the only object, `s3://survey/night/stars.txt`. */
export const S3_VARIABLES = {
  AWS_ENDPOINT_URL: `http://${S3}`,
  AWS_ACCESS_KEY_ID: 'ada',
  AWS_SECRET_ACCESS_KEY: 'only-for-the-survey',
}

/** Returns the folder of `build-packages.ts`. The first call on a machine downloads about 600 MB. */
export function cachedPackages(): Promise<string> {
  const cache = cacheFolder(process.env, 'conda')
  mkdirSync(cache, { recursive: true })
  const builder = join(import.meta.dirname, 'build-packages.ts')
  return outputOf(startProgram('flock', [join(cache, 'lock'), process.execPath, builder, cache]))
}

/** Adds a conda channel and a wheel index to a mirror, and starts a registry and an S3 server in its namespace. */
export async function startServers(stack: AsyncDisposableStack, namespace: string, { folder }: Mirror): Promise<void> {
  const start = (...argv: readonly string[]) =>
    startProgram('nsenter', [`--net=/run/netns/${namespace}`, ...argv], { cwd: folder })
  const serve = async (address: string, ...argv: readonly string[]) => {
    const server = stack.adopt(start(...argv), async (program) => void (await program.stop()))
    await until(`a server at ${address}`, async () => {
      if (server.child.exitCode !== null) throw new Error(`${argv[0]} ended:\n${server.stderr()}`)
      return (await start('curl', '--noproxy', '*', address).ended).code === 0 || undefined
    })
  }
  const packages = await cachedPackages()
  for (const name of ['conda', 'pypi', 'wheels']) symlinkSync(join(packages, name), join(folder, name))

  mkdirSync(join(folder, 's3/survey/night'), { recursive: true })
  writeFileSync(join(folder, 's3/survey/night/stars.txt'), 'Vega\n')
  const key = `${S3_VARIABLES.AWS_ACCESS_KEY_ID},${S3_VARIABLES.AWS_SECRET_ACCESS_KEY}`
  await serve(
    S3,
    join(packages, 'rclone/bin/rclone'),
    'serve',
    's3',
    '--config=',
    `--addr=${S3}`,
    `--auth-key=${key}`,
    's3',
  )

  const storage = { filesystem: { rootdirectory: join(folder, 'registry') } }
  writeFileSync(join(folder, 'registry.yml'), JSON.stringify({ version: '0.1', storage, http: { addr: REGISTRY } }))
  await serve(REGISTRY, 'docker-registry', 'serve', 'registry.yml')
  await layBusybox(join(folder, 'image'))
  const storeOptions = ['--storage-driver=vfs', `--root=${folder}/buildah`, `--runroot=${folder}/buildah-run`]
  const buildah = (...args: readonly string[]) =>
    outputOf(start('env', 'NO_PROXY=*', 'buildah', ...storeOptions, ...args))
  await buildah('from', '--name=draft', 'scratch')
  await buildah('copy', 'draft', 'image', '/')
  await buildah('commit', '--tls-verify=false', 'draft', `docker://${REGISTRY}/library/busybox:latest`)
}

/** Creates the files of an image from the host's BusyBox. */
async function layBusybox(root: string): Promise<void> {
  const libraries = (await startProgram('ldd', ['/bin/busybox']).ended).stdout.match(/\/\S+/g) ?? []
  for (const path of ['/bin/busybox', ...libraries]) cpSync(realpathSync(path), join(root, path))
  for (const name of ['sh', 'cat', 'env', 'true']) symlinkSync('busybox', join(root, 'bin', name))
  mkdirSync(join(root, 'etc'))
  for (const name of ['passwd', 'group']) writeFileSync(join(root, 'etc', name), '')
  writeFileSync(join(root, 'etc/os-release'), 'ID=busybox\n')
}
