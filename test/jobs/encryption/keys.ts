import { createHash } from 'node:crypto'
import type { EncryptionOptions } from '../../../src/index.ts'
import type { OpenWorld } from '../workflows/generated/worlds.ts'

export const secretOf = (id: string): Buffer => createHash('sha256').update(id).digest()

/** The first key is the current one. */
export function withKeys(current: string, ...others: string[]): EncryptionOptions {
  return { current, keys: Object.fromEntries([current, ...others].map((id) => [id, secretOf(id)])) }
}

/** Turns encryption on in a world. The key changes all the time, and each must be looked up. */
export function encrypted(open: OpenWorld): OpenWorld {
  const varied: OpenWorld = (seed, isApart, options) => {
    let uses = 0
    const keyFor = () => `k${Math.floor(uses++ / 7)}`
    const encryption = { current: 'k0', keyFor, keys: async (id: string) => secretOf(id) }
    return open(seed, isApart, { ...options, encryption })
  }
  return Object.assign(varied, { base: open })
}
