/** Size limit for the large items of one response. A single larger item is sent alone. */
const MAX_RESPONSE_BYTES = 2_000_000

/**
 * Returns the leading items that fit in one response (at least one) and their total size. The rest follow in the next
 * response.
 */
export function fitResponse<T extends { readonly bytes: number }>(
  items: readonly T[],
): { readonly items: readonly T[]; readonly bytes: number } {
  let [count, bytes] = [0, 0]
  for (const item of items) {
    if (count > 0 && bytes + item.bytes > MAX_RESPONSE_BYTES) break
    count += 1
    bytes += item.bytes
  }
  return { items: items.slice(0, count), bytes }
}
