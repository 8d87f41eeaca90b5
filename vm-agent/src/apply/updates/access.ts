import type { ResourceKind } from '@muster/contexts/resources/resource.ts'

const ACCESS_FILE = /^(?:path|append):(?:\/etc\/(?:sudoers|doas\.)|.*\/authorized_keys2?(?::\d+)?$)/

/** Whether a resource is a key, a password or a sudo rule, in whichever way its context has declared that. */
export function controlsAccess({ kind, address }: { readonly kind: ResourceKind; readonly address: string }): boolean {
  return kind === 'ssh-key' || kind === 'password' || kind === 'sudo' || ACCESS_FILE.test(address)
}
