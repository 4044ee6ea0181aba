import { expect, it } from 'vitest'
import { withFunctions } from './blocking-calls.ts'

it('names the functions that ran for as long as the event loop was blocked, in the order in which they ended', () => {
  const calls = [
    { name: 'patient', at: 900, ms: 200_000 },
    { name: 'waited', at: 1_000.1, ms: 8_100 },
    { name: 'block', at: 1_000, ms: 8_000 },
    { name: 'earlier', at: 990, ms: 2_000 },
  ]
  expect(withFunctions({ at: 1_008, ms: 7_800 }, calls)).toEqual({
    at: 1_008,
    ms: 7_800,
    functions: ['block', 'waited'],
  })
  expect(withFunctions({ at: 2_000, ms: 7_800 }, calls)).toEqual({ at: 2_000, ms: 7_800 })
})

it('does not name a function that was waiting for an answer throughout the stall', () => {
  const call = (name: string, ms: number) => {
    const steps = [{ id: '', name: 'rates.test', offset_ms: 0, ms, error: '' }]
    return { name, at: 1_000, ms: 8_000, steps }
  }
  const calls = [call('waiting', 7_990), call('blocking', 20)]
  expect(withFunctions({ at: 1_008, ms: 7_800 }, calls).functions).toEqual(['blocking'])
})

it('names the function whose nested work has blocked the loop', () => {
  const call = (name: string, step: string, summary: string, offset_ms: number) => {
    const steps = [{ id: '', name: step, summary, offset_ms, ms: 7_900, error: '' }]
    return { name, at: 1_000, ms: 8_000, steps }
  }
  const waiting = call('waiting', 'orders', 'SELECT orders', 0)
  const blocking = call('blocking', 'child process gzip', 'run gzip', 50)
  expect(withFunctions({ at: 1_008, ms: 7_800 }, [waiting, blocking]).functions).toEqual([
    'blocking',
  ])
  expect(withFunctions({ at: 1_008, ms: 7_800 }, [waiting]).functions).toBeUndefined()
})
