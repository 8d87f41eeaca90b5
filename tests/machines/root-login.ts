/** Root credentials, for inspecting unpaired machines and root-only files. */
export const ROOT = { name: 'root', password: 'looksAround' } as const

/** A minimal cloud-config that sets the root password. */
export const ROOT_CLOUD_CONFIG = `#cloud-config
locale: C.UTF-8
chpasswd:
  expire: false
  list: |
    ${ROOT.name}:${ROOT.password}
`
