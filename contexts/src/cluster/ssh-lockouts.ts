const SSHD_DROP_IN = '/etc/ssh/sshd_config.d/00-muster-lockouts.conf'
/** Relative to fail2ban's configuration folder. */
const FAIL2BAN_DROP_IN = 'jail.d/zz-muster.local'
const LOCK = '/run/muster-lockouts.lock'

/**
 * A script for `sh -e` that exempts the address ranges in its arguments from everything that blocks ssh by source: OpenSSH's
 * own penalties (since 9.8), fail2ban, and ufw's rate limit. Behind such an address are many clients, and the failures of
 * one would lock out the others. sshd must be reloaded afterward.
 *
 * It waits for another run of itself, because cloud-init may still be running it when a gateway is installed.
 */
export const EXEMPT_FROM_SSH_LOCKOUTS = `PATH=$PATH:/usr/sbin:/sbin
(umask 077; touch ${LOCK})
exec 9<${LOCK}; flock 9
mkdir -p /run/sshd /etc/ssh/sshd_config.d
setting="PerSourcePenaltyExemptList $(echo "$@" | tr ' ' ,)"
if sshd -t -o "$setting" 2>/dev/null; then echo "$setting" >${SSHD_DROP_IN}; fi
if command -v fail2ban-client >/dev/null; then
  # The site's own list can be extended only if there is one. Try it on a copy: fail2ban may be starting right now.
  known='%(known/ignoreip)s' copy=$(mktemp -d)
  cp -RL /etc/fail2ban/. "$copy" || true
  printf '[sshd]\\nignoreip = %s\\n' "$known $*" >"$copy/${FAIL2BAN_DROP_IN}"
  fail2ban-client -c "$copy" -t >/dev/null 2>&1 || known=
  rm -r "$copy"
  file=/etc/fail2ban/${FAIL2BAN_DROP_IN}
  printf '[sshd]\\nignoreip = %s\\n' "$known $*" >$file.new
  mv $file.new $file
  if fail2ban-client ping >/dev/null 2>&1; then fail2ban-client reload --unban --if-exists sshd; fi
fi
if command -v ufw >/dev/null && ufw show added | grep -Eiq '^ufw limit (22|ssh|openssh)\\b'; then
  for range; do
    # ufw skips a new rule that matches the same packets as the limit, so this one also names the source ports.
    ufw prepend allow proto tcp from "$range" port 1:65535 to any port 22
  done
fi`
