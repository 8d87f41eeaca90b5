import { join } from 'node:path'
import type { InstanceRuntime } from '@muster/vm-agent/host/instance-runtime.ts'
import { buildSync } from 'esbuild'
import { findStandaloneNode } from '../built-program.ts'
import { PROJECT_ROOT } from '../program.ts'

/** The name of the one instance of these tests. */
export const INSTANCE = 'muster-aaaaaaabbbbccccccccc'

/** What the machine's user lends, and how long its container waits for a silent server. */
export interface RuntimeSettings {
  readonly cpus?: number
  readonly memoryMiB?: number
  readonly diskGiB?: number
  readonly gpus?: readonly number[]
  readonly silenceTimeoutSeconds?: number
}

/** One call of the container runtime. */
export interface RuntimeCall {
  readonly method: keyof InstanceRuntime
  readonly name: string
  readonly settings: RuntimeSettings
  readonly userData?: string
  readonly uids?: readonly number[]
}

/** Calls a machine's container runtime, in a new process each time. */
export type DriveRuntime = <Method extends keyof InstanceRuntime>(
  method: Method,
  call?: Partial<RuntimeCall>,
) => Promise<Awaited<ReturnType<InstanceRuntime[Method]>>>

/** Returns the files that `driveRuntime` needs: their paths on this host, by their paths in the machine. */
export async function runtimeFiles(): Promise<Readonly<Record<string, string>>> {
  const [entry, outfile] = [
    join(import.meta.dirname, 'runtime-entry.ts'),
    join(PROJECT_ROOT, '.cache/bundles/runtime.mjs'),
  ]
  // Some packages are CommonJS and `require` Node built-ins.
  const js = "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);"
  buildSync({ entryPoints: [entry], outfile, bundle: true, format: 'esm', platform: 'node', banner: { js } })
  return { '/opt/node': await findStandaloneNode(), '/opt/runtime.mjs': outfile }
}

/** Drives the runtime without an agent. @param must - runs a script as root, and returns its output */
export function driveRuntime(must: (script: string) => Promise<string>, settings: RuntimeSettings): DriveRuntime {
  return async (method, changes = {}) => {
    const call: RuntimeCall = { method, name: INSTANCE, ...changes, settings: { ...settings, ...changes.settings } }
    const output = await must(
      `mkdir -p /var/lib/muster; /opt/node /opt/runtime.mjs <<'CALL'\n${JSON.stringify(call)}\nCALL`,
    )
    return JSON.parse(output.trim().split('\n').at(-1) ?? '') ?? undefined
  }
}

/** Returns a script for the machine that runs `script` as root in an instance's container. */
export function inInstance(script: string, name = INSTANCE): string {
  return `nsenter --target $(cat /run/${name}/init) --all sh -c "$(cat <<'INSIDE'\n${script}\nINSIDE\n)"`
}

/** A script that prints what lending must leave as it is. */
export const HOST_STATE = `cat /etc/passwd /etc/group /etc/nsswitch.conf /etc/resolv.conf /etc/ssh/sshd_config; find /home -printf '%p %u %m %s\\n'
ip -brief link; ip -4 -brief address; ip route; ip rule; ip netns; nft --stateless list ruleset; sysctl net.ipv4.ip_forward
mkdir -p /run/systemd/transient; find /etc/systemd/system /run/systemd/transient -name '*muster-a*'; grep -cE ' nfs4? |/containers/' /proc/mounts; true`
