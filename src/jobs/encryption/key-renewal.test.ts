import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../core/base/index.ts'
import { Keyring } from './keyring.ts'

const SECRET = Buffer.alloc(32, 7)
const throttled = () => Promise.reject(new Error('rate exceeded'))

/** Uses a key once a second. Returns the seconds at which a use has had to wait, or has failed. */
async function useKey(seconds: number, answer: (count: number) => Promise<Buffer | undefined>) {
  const env = createVirtualEnv({ seed: 1 })
  const seen = { asked: 0, waits: [] as number[], failures: [] as number[] }
  const keyring = new Keyring(env, { current: 'k', keys: () => answer(++seen.asked) })
  for (let second = 0; second < seconds; second++) {
    const lookup = keyring.load('k')
    if (lookup !== undefined) seen.waits.push(second)
    Promise.resolve(lookup)
      .then(() => keyring.get('k'))
      .catch(() => seen.failures.push(second))
    await env.advance(1_000)
  }
  return seen
}

it.each([1, 2, 3])('one error of the key service refuses nothing (lookup %i)', async (failing) => {
  const seen = await useKey(130, async (count) => (count === failing ? throttled() : SECRET))
  expect(seen).toEqual({ asked: 4, waits: [0], failures: [] })
})

it.each([
  ['denies it', async () => undefined, 46],
  ['only throws', throttled, 60],
  ['never answers', () => new Promise<never>(() => {}), 60],
])('a key stops working within a minute if its service %s', async (_, answer, second) => {
  const { failures } = await useKey(70, async (count) => (count === 1 ? SECRET : answer()))
  expect(failures.slice(0, 3)).toEqual([second, second + 1, second + 2])
})
