import { encode } from 'uqr'
import type { ConsoleSize } from './view.ts'

/** Width of the QR code's quiet zone, in modules. One is enough because the dark screen extends it. */
const BORDER = 1

/**
 * Draws the URL and PIN as a QR code for a dark screen; empty if it does not fit. The PIN goes in the URL fragment,
 * which browsers do not send, because the server must never see its secret half.
 */
export function drawPinCode(verificationUrl: string, pin: string, size: ConsoleSize): readonly string[] {
  const url = /^[a-z]+:\/\//i.test(verificationUrl) ? verificationUrl : `https://${verificationUrl}`
  const { data, size: modules } = encode(`${url}#${pin}`, { ecc: 'L', border: BORDER })
  const rows = size.isUnicode ? Math.ceil(modules / 2) : modules
  const columns = size.isUnicode ? modules : 2 * modules
  if (rows > size.rows || columns > size.columns) return []
  // Treat the area outside the code as light, so that an odd last row renders correctly.
  const isLight = (row: number, column: number) => data[row]?.[column] !== true
  return Array.from({ length: rows }, (_, row) =>
    Array.from({ length: modules }, (_, column) =>
      size.isUnicode
        ? halfBlock(isLight(2 * row, column), isLight(2 * row + 1, column))
        : isLight(row, column)
          ? '##'
          : '  ',
    ).join(''),
  )
}

function halfBlock(isUpper: boolean, isLower: boolean): string {
  if (isUpper) return isLower ? '█' : '▀'
  return isLower ? '▄' : ' '
}
