/**
 * Maintainer scripts for the agent's Debian and RPM packages. In a chroot nothing is started, but `systemctl preset`
 * still works. A running agent is stopped through systemd, which lets it settle any apply in progress.
 */
const HAS_SYSTEMD = '[ -d /run/systemd/system ]'
const UNIT = 'muster-agent.service'

/** Runs after unpacking. On the first install, the preset decides whether the agent is enabled. */
const SET_UP = `if command -v systemd-tmpfiles >/dev/null; then systemd-tmpfiles --create muster.conf || true; fi
for name in before after; do
  if [ ! -e "/bin/sh.$name" ] && [ ! -L "/bin/sh.$name" ]; then ln -s bash "/bin/sh.$name"; fi
done
`
const ENABLE = `if command -v systemctl >/dev/null; then systemctl preset ${UNIT} || true; fi`
const START = `if ${HAS_SYSTEMD}; then systemctl daemon-reload; systemctl start --no-block ${UNIT} || true; fi`
const RESTART = `if ${HAS_SYSTEMD}; then systemctl daemon-reload; systemctl try-restart --no-block ${UNIT} || true; fi`
const STOP = `if ${HAS_SYSTEMD}; then systemctl stop ${UNIT} || true; fi
if command -v systemctl >/dev/null; then systemctl --no-reload disable ${UNIT} || true; fi`
const CLEAN_UP = `for name in before after; do
  if [ "$(readlink "/bin/sh.$name")" = bash ]; then rm -f "/bin/sh.$name"; fi
done
if ${HAS_SYSTEMD}; then systemctl daemon-reload; fi`
/**
 * Deletes the agent's identity, journal and join token; dpkg itself deletes the conffiles. `/var/lib/muster` and
 * `/run/muster` belong to the agent alone. `/etc/muster` is shared with the coordinator and the cloud agent, so it is
 * removed only if it is empty.
 */
const PURGE = `rm -rf /var/lib/muster /run/muster
rm -f /etc/muster/join.conf
rmdir /etc/muster 2>/dev/null || true`

/** Debian maintainer scripts, by name. */
export const DEBIAN_SCRIPTS: Readonly<Record<string, string>> = {
  postinst: script(`case "$1" in
configure)
${indent(SET_UP)}
  if [ -z "$2" ]; then
${indent(ENABLE, 2)}
    if [ -x /usr/sbin/policy-rc.d ] && ! /usr/sbin/policy-rc.d muster-agent start >/dev/null 2>&1; then exit 0; fi
${indent(START, 2)}
  else
${indent(RESTART, 2)}
  fi
  ;;
esac`),
  prerm: script(`if [ "$1" = remove ]; then
${indent(STOP)}
fi`),
  postrm: script(`case "$1" in
remove)
${indent(CLEAN_UP)}
  ;;
purge)
${indent(PURGE)}
  ;;
esac`),
}

/** RPM scriptlets, by section. `$1` is the number of versions installed after the transaction. */
export const RPM_SCRIPTS: Readonly<Record<string, string>> = {
  post: `${SET_UP}if [ "$1" -eq 1 ]; then
${indent(ENABLE)}
${indent(START)}
fi
if command -v semodule >/dev/null && command -v restorecon >/dev/null; then restorecon -R /usr/lib/muster || true; fi`,
  preun: `if [ "$1" -eq 0 ]; then
${indent(STOP)}
fi`,
  postun: `if [ "$1" -eq 0 ]; then
${indent(CLEAN_UP)}
else
${indent(RESTART)}
fi`,
}

function script(body: string): string {
  return `#!/bin/sh\nset -e\n${body}\n`
}

function indent(text: string, depth = 1): string {
  return text.trimEnd().replace(/^(?=.)/gm, '  '.repeat(depth))
}
