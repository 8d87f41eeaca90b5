import { openText, sealText } from '@muster/contexts/context/seal.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { SealFault, SealRequest, SealResponse } from './seal-messages.ts'

// Sealing deliberately takes about two seconds of CPU time, so it runs in a worker to keep the page responsive.
self.addEventListener('message', (event: MessageEvent<SealRequest>) => {
  void handleRequest(event.data).then((reply) => self.postMessage(reply))
})

async function handleRequest(request: SealRequest): Promise<SealResponse> {
  const { id } = request
  const passphrase = new Secret(request.passphrase)
  try {
    const text =
      request.kind === 'seal' ? await sealText(request.text, passphrase) : await openText(request.sealed, passphrase)
    return { id, isDone: true, text }
  } catch (error) {
    return { id, isDone: false, fault: faultOf(error) }
  }
}

function faultOf(error: unknown): SealFault {
  if (error instanceof CodedError) return { code: error.code, message: error.message, hint: error.hint }
  return { code: 'internal', message: 'Sealing failed unexpectedly.', hint: undefined }
}
