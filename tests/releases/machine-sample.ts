/** The machine's first context, which an undo leads back to. */
export const FIRST_CONTEXT = `#cloud-config
write_files:
  - { path: /etc/motd, content: Welcome }
`

/** The line of {@link CURRENT_CONTEXT} that gives an account root. */
export const SUDO_LINE = '    sudo: ALL=(ALL) NOPASSWD:ALL\n'

/** The machine's current context, `lab.yaml`. Its script has run once. */
export const CURRENT_CONTEXT = `#cloud-config
hostname: sample
users:
  - name: deploy
${SUDO_LINE}    ssh_authorized_keys:
      - ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIF3K9c8OrKpZWl/Pq5RebelzXHHFterJq/bMbM920D82 deploy
write_files:
  - { path: /etc/motd, content: Grüezi }
runcmd:
  - echo ran >>/count
`
