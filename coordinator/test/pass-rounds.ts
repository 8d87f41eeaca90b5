/** Lets pending requests run as far as they can, for example until they block on another write. */
export async function passRounds(): Promise<void> {
  for (let round = 0; round < 50; round += 1) await new Promise((resolve) => setImmediate(resolve))
}
