import type { TreeReader } from '../filesystem/entry.ts'
import { findUnit } from './unit-files.ts'

/** How a unit's file shows that it protects the machine. @see systemd.special(7) */
const SIGNS = [
  // It must be in force before the network, the other services or sshd start: firewalls, AppArmor, sshguard.
  /^Before=(?:.* )?(?:network-pre\.target|sshd?\.service)/m,
  // It belongs to a security module of the kernel: AppArmor, SELinux, auditd.
  /^Condition(?:Security=[^!]|KernelCommandLine=!audit=)/m,
  // It maintains rules in a firewall, and is restarted with it: fail2ban.
  /^(?:PartOf|BindsTo)=(?:.* )?(?:firewalld|nftables|ip6?tables|ufw)\.service/m,
]
/** Protections whose unit files may show none of the signs. */
const KNOWN =
  /^(?:ufw|firewalld|nftables|netfilter-persistent|ip6?tables|apparmor|auditd|fail2ban|crowdsec.*|fapolicyd|usbguard|clamav-.*|unattended-upgrades|dnf-automatic.*)\./

/** Whether a unit protects the machine, so that leaving a context must not stop it. */
export async function isProtection(tree: TreeReader, unit: string): Promise<boolean> {
  if (KNOWN.test(unit)) return true
  const lookup = await findUnit(tree, unit)
  return lookup.found === 'unit' && SIGNS.some((sign) => sign.test(lookup.file.text))
}

/** Explains in a plan why a protection remains. */
export function formatProtection(unit: string): string {
  return `${unit} stays on, because it protects the machine`
}
