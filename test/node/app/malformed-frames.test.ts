import { describe, expect, it } from 'vitest'
import { startBesidePeer } from '../../core/interop/beside-peer.ts'

const MALFORMED = [
  'no JSON',
  '[]',
  '{"role":"telepathy"}',
  '{"role":"pubsub-subscribe"}',
  '{"role":"rpc","cmds":5}',
]
const CALL = '{"role":"rpc","cmds":[{"name":"a","fun":"add","args":[1,2]}],"u":"call"}'

describe('malformed frames on one connection', () => {
  it.each(MALFORMED)(
    'are answered in a burst of up to 1,000 and then 100 times a second: %s',
    async (frame) => {
      const { env, network, node } = await startBesidePeer({}, {}, (own) =>
        own.register('add', (a: number, b: number) => a + b),
      )
      const open = async () => {
        const dialing = network.dial(node.url, { kind: 'client' })
        await env.advance(100)
        const connection = await dialing
        const heard: string[] = []
        connection.attach({
          message: (text) => heard.push(text),
          malformed: () => {},
          close: () => heard.push('closed'),
        })
        return {
          /** Sends the frame the given number of times, and returns the answers. */
          async send(text: string, times: number): Promise<string[]> {
            for (let i = 0; i < times; i++) connection.send(text)
            await env.advance(0)
            await env.advance(5)
            return heard.splice(0)
          },
        }
      }
      const [one, other] = [await open(), await open()]
      expect(await one.send(frame, 1500)).toHaveLength(1000)
      await env.advance(995)
      const later = (await one.send(frame, 500)).length
      expect(later).toBeGreaterThanOrEqual(99)
      expect(later).toBeLessThanOrEqual(102)
      // Neither valid calls on this connection nor other connections are affected.
      expect(await one.send(CALL, 1)).toEqual([expect.stringContaining('"a":3')])
      expect(await other.send(frame, 1)).toHaveLength(1)
    },
  )
})
