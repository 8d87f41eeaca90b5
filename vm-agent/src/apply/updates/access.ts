import type { Plan } from '@muster/contexts/plan/plan.ts'
import { addressOf, type ResourceKind } from '@muster/contexts/resources/resource.ts'

const ACCESS_FILE = /^(?:path|append):(?:\/etc\/(?:sudoers|doas\.)|.*\/authorized_keys2?(?::\d+)?$)/

/** Whether a resource is a key, a password or a sudo rule, in whichever way its context has declared that. */
export function controlsAccess({ kind, address }: { readonly kind: ResourceKind; readonly address: string }): boolean {
  return kind === 'ssh-key' || kind === 'password' || kind === 'sudo' || ACCESS_FILE.test(address)
}

/** Whether one of these values names an account or a key. Its real value may then be one that the plan seems to drop. */
export function namesAccessAfter(values: readonly string[], { resources }: Plan): boolean {
  const parts = values.flatMap((value) => value.split(/[\s:]/)).filter((part) => part !== '')
  return resources.some((resource) => {
    const address = addressOf(resource)
    const isAccess = resource.kind === 'user' || controlsAccess({ kind: resource.kind, address })
    return isAccess && address.split(/[\s:/]/).some((part) => parts.includes(part))
  })
}
