import { describe, expect, it } from 'vitest'
import { ResultInbox } from './result-stream.ts'

function streamOf() {
  const taken: unknown[] = []
  const stream = new ResultInbox<number, string>({
    taken: (...counts) => taken.push(counts),
    cancel: () => taken.push('cancelled'),
  })
  return { stream, taken }
}

async function partsOf(stream: AsyncIterable<number>): Promise<number[]> {
  const parts: number[] = []
  for await (const part of stream) parts.push(part)
  return parts
}

describe('a streamed result', () => {
  it('can be iterated part by part and then awaited as a whole', async () => {
    const { stream, taken } = streamOf()
    const read = partsOf(stream)
    stream.put(1)
    stream.put(2)
    stream.put(3)
    stream.finish('whole')
    expect([await read, await stream.result]).toEqual([[1, 2, 3], 'whole'])
    expect(taken.at(-1)).toEqual([3, true])
  })

  it('buffers parts for a loop that starts late, and drops them when only the final result is awaited', async () => {
    const late = streamOf()
    late.stream.put(1)
    late.stream.finish('')
    expect(await partsOf(late.stream)).toEqual([1])
    const { stream, taken } = streamOf()
    stream.put(1)
    const { result } = stream
    stream.put(2)
    stream.finish('whole')
    expect(await result).toBe('whole')
    expect(taken).toEqual([
      [1, true],
      [2, true],
    ])
    await expect(stream.next()).rejects.toThrow(
      "2 parts were dropped because 'result' was read first",
    )
  })

  it('cancels its source when the loop exits', async () => {
    const { stream, taken } = streamOf()
    stream.put(1)
    for await (const _ of stream) break
    stream.put(2)
    expect(taken).toEqual([[1, true], 'cancelled'])
    expect(await stream.next()).toEqual({ done: true, value: undefined })
  })

  it('throws once in the loop, after yielding the earlier parts', async () => {
    const { stream } = streamOf()
    stream.put(1)
    stream.fail(new Error('broken'))
    const read: number[] = []
    await expect(async () => {
      for await (const part of stream) read.push(part)
    }).rejects.toThrow('broken')
    expect(read).toEqual([1])
    await expect(stream.result).rejects.toThrow('broken')
    expect(await stream.next()).toEqual({ done: true, value: undefined })
  })
})
