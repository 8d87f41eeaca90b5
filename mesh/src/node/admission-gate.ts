import type { AdmissionGate, Hello } from '../transport/network-host.ts'
import type { PeerId } from '../trust/membership.ts'
import { refusal } from '../trust/refusals.ts'
import type { CertificateRequests } from './certificate-requests.ts'
import { rosterOf } from './documents.ts'
import { countRefusal } from './monitor.ts'
import type { NodeState } from './node-state.ts'
import { isMember, membershipOf } from './phase.ts'
import { validateGossip } from './validate-gossip.ts'

/** Admits peers that are members of the cluster; none while this node is not a member itself. */
export function createAdmissionGate(node: NodeState, requests: CertificateRequests): AdmissionGate {
  return {
    // Connections are of no use before there is a member to handle them.
    hello: () => (node.member !== undefined && isMember(node) ? helloOf(node) : undefined),
    async admit(peer, hello) {
      try {
        await admit(node, peer, hello)
      } catch (error) {
        countRefusal(node.monitor, error, peer)
        throw error
      }
    },
    isAdmitted: (peer) => isMember(node) && membershipOf(node, peer) !== undefined,
    receive: (topic, bytes, from) => validateGossip(node, requests, topic, bytes, from),
  }
}

function helloOf(node: NodeState): Hello {
  const roster = rosterOf(node)
  const certificate = roster.certificateOf(node.deps.identity.peer)
  const definitionSerial = roster.definition().serial
  return certificate === undefined ? { definitionSerial } : { certificate, definitionSerial }
}

async function admit(node: NodeState, peer: PeerId, hello: Hello): Promise<void> {
  const roster = rosterOf(node)
  const now = node.deps.clock.now()
  if (hello.certificate !== undefined && hello.certificate !== roster.certificateOf(peer)) {
    const member = await roster.admit(hello.certificate, now, node.deps.identity.peer)
    if (member.peer !== peer) throw refusal('certificate-other-peer', 'The certificate belongs to another peer')
  }
  const found = roster.membershipOf(peer, now)
  if (typeof found === 'string') throw refusal(found, `The peer is not a member: ${found}`)
}
