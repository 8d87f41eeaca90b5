import type { GatewayDeps } from '@muster/gateway/deps.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { inConfirmedSession } from '../auth/confirmed-session.ts'
import { loadCredentials, removeSignIn } from '../auth/credentials.ts'
import { clientName } from '../auth/device-flow.ts'
import { openOwnerClient, storedRecords } from '../auth/owner-client.ts'
import { connect, openServer } from '../auth/server.ts'
import { signInAndLink } from '../auth/sign-in.ts'
import type { CliDeps } from '../deps.ts'
import { findShipped, programFinder } from '../platform/linux-programs.ts'
import { version } from '../version.ts'

/** Connects the gateway package to this CLI's sign-ins and terminal. @param step - prints a step */
export function gatewayDeps(deps: CliDeps, step = deps.terminal.note): GatewayDeps {
  const { environment, clock, random, signal, logins, terminal } = deps
  const printers = { step, note: terminal.note, warning: terminal.warn }
  return {
    environment,
    clock,
    random,
    signal,
    logins,
    version,
    findProgram: programFinder(deps),
    findShipped: (name, architecture) => findShipped(deps, name, architecture),
    emit: ({ type, message }) => printers[type](printable(message)),
    device: {
      name: clientName(deps),
      open: (server) => openServer({ ...deps, server }),
      async findSignIn(server) {
        const stored = (await loadCredentials(environment.configFolder)).signIns[server]
        return stored && { api: connect(deps, server, new Secret(stored.token)), expiresAt: stored.expiresAt }
      },
      signIn: async (server, token) => (await signInAndLink(deps, server, token)).api,
      signOut: (server) => removeSignIn(environment.configFolder, server),
      openClient: (api) => openOwnerClient(deps, api),
      listClients: (server) => storedRecords(deps, server),
      reauthenticate: (server, purpose, work) => inConfirmedSession({ ...deps, server }, {}, purpose, work),
    },
  }
}
