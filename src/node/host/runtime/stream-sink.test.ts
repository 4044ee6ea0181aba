import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { describe, expect, it } from 'vitest'
import { createStreamSink, type RecordStream } from './stream-sink.ts'

function fakeStream(state: { writable: boolean; writableLength: number }) {
  const written: string[] = []
  const listeners: (() => void)[] = []
  const stream: RecordStream = {
    get writable() {
      return state.writable
    },
    get writableLength() {
      return state.writableLength
    },
    write: (text) => written.push(text) > 0,
    on: (_, listener) => listeners.push(listener),
    listenerCount: () => listeners.length,
  }
  return { stream, written, listeners }
}

describe('a sink for a standard stream', () => {
  it('writes one line per record', () => {
    const { stream, written } = fakeStream({ writable: true, writableLength: 0 })
    expect(createStreamSink(stream)('one')).toBe(true)
    expect(written).toEqual(['one\n'])
  })

  it('loses records when the reader is gone or too slow', () => {
    const state = { writable: false, writableLength: 0 }
    const { stream, written } = fakeStream(state)
    const sink = createStreamSink(stream)
    expect(sink('reader gone')).toBe(false)
    Object.assign(state, { writable: true, writableLength: 9 * 1024 * 1024 })
    expect(sink('reader too slow')).toBe(false)
    expect(written).toEqual([])
  })

  it('listens for errors once, however many nodes share the stream', () => {
    const { stream, listeners } = fakeStream({ writable: true, writableLength: 0 })
    createStreamSink(stream)
    createStreamSink(stream)
    expect(listeners).toHaveLength(1)
  })

  it.each(['stdout', 'stderr'] as const)(
    'survives a reader of %s that closed its end',
    async (stream) => {
      const other = stream === 'stdout' ? 'stderr' : 'stdout'
      const program = `
      const { createStreamSink } = await import(${JSON.stringify(new URL('./stream-sink.ts', import.meta.url).href)})
      const sink = createStreamSink(process.${stream})
      process.stdin.once('data', () => {
        let lost = 0
        const timer = setInterval(() => {
          if (!sink('x'.repeat(1000))) lost++
          if (lost > 2) { clearInterval(timer); process.stdin.destroy(); process.${other}.write('alive') }
        }, 1)
      })`
      const child = spawn(process.execPath, [
        '--disable-warning=ExperimentalWarning',
        '--input-type=module',
        '-e',
        program,
      ])
      const output: string[] = []
      child[other].on('data', (data) => output.push(String(data)))
      child[stream].destroy()
      await once(child[stream], 'close')
      child.stdin.write('go')
      const [code] = await once(child, 'close')
      expect({ code, output: output.join('') }).toEqual({ code: 0, output: 'alive' })
    },
  )
})
