import { describe, expect, it } from 'vitest'
import { type Command, RPC_CODES } from '../../wire/index.ts'
import { createCommandTargets, type Placement } from './command-targets.ts'
import { ownCaller } from './internal-calls.ts'

const caller = ownCaller('moss')
const command = (fun: string) => ({ fun, version_constraint: null }) as Command
const local = { name: 'here' }
const registry = {
  find: ({ fun }: { fun: string }) => (fun === 'here' ? local : undefined),
  explain: () => 'not on this node',
}
const placing = (placement: object) =>
  createCommandTargets(registry as never, { place: () => placement as Placement }, undefined)

function thrownBy(work: () => unknown): unknown {
  try {
    return work()
  } catch (error) {
    return error
  }
}

describe('the function for a command', () => {
  it('is the one that placement chooses, unless it must be on this node', () => {
    const fn = { remote: true }
    const targets = placing({ kind: 'remote', fn })
    expect(targets.find(command('here'), caller)).toBe(fn)
    expect(targets.findHere(command('here'), caller)).toBe(local)
    expect(placing({ kind: 'local' }).find(command('here'), caller)).toBe(local)
  })

  it('is reported as missing from the fabric only if placement found none', () => {
    const targets = placing({ kind: 'none', explanation: 'on no node' })
    const error = thrownBy(() => targets.find(command('g'), caller))
    expect(error).toMatchObject({ rpcCode: RPC_CODES.commandNotFound, explanation: 'on no node' })
    expect(targets.missing(error)).toMatchObject({ selector: { fun: 'g' } })
    const staying = placing({ kind: 'local' })
    for (const find of [staying.find, staying.findHere]) {
      const own = thrownBy(() => find(command('g'), caller))
      expect(own).toMatchObject({ explanation: 'not on this node' })
      expect(staying.missing(own)).toBeUndefined()
    }
  })

  it.each(['find', 'findHere'] as const)(
    'is withheld by %s from a caller without the right',
    (how) => {
      const refuse = () => {
        throw new Error('forbidden')
      }
      const rights = { demandCall: refuse, demandPublish: refuse }
      const targets = createCommandTargets(registry as never, undefined, rights)
      expect(() => targets[how](command('here'), caller)).toThrow('forbidden')
    },
  )
})
