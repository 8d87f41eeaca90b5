import {
  GATEWAY_SSHD_CONFIG,
  GATEWAY_SSHD_SETTINGS,
  installCommandsScript,
} from '@muster/clouds/cloud/gateway-setup.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { SshKeyPair } from '../gateway-access/gateway-ssh.ts'

/**
 * The user-data of a gateway. It only makes ssh work. Its one secret is a host key that is replaced during the setup,
 * because user-data stays readable through the cloud's API and its metadata service.
 */
export function gatewayUserData(loginKey: string, hostKey: SshKeyPair, forwardsPorts: boolean): Secret {
  const startSshd = 'systemctl enable --now ssh 2>/dev/null || systemctl enable --now sshd'
  const config = {
    users: [],
    disable_root: false,
    ssh_authorized_keys: [loginKey],
    allow_public_ssh_keys: false,
    ssh_keys: { ed25519_private: hostKey.privateKey, ed25519_public: hostKey.publicKey },
    write_files: [{ path: GATEWAY_SSHD_CONFIG, content: GATEWAY_SSHD_SETTINGS }],
    runcmd: [
      // Container images often have no ssh server.
      ['sh', '-c', `[ -x /usr/sbin/sshd ] || { (${installCommandsScript(['sshd'])}) && { ${startSshd}; }; }`],
      // `gateway install` would do this too, but here it overlaps with the upload.
      ...(forwardsPorts ? [['sh', '-c', installCommandsScript(['nft', 'conntrack'])]] : []),
    ],
  }
  // JSON is YAML.
  return new Secret(`#cloud-config\n${JSON.stringify(config)}\n`)
}
