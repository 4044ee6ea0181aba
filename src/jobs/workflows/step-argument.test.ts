import { expect, it, vi } from 'vitest'
import { withSignal } from './step-argument.ts'

const MEMBERS = { idempotencyKey: 'k', attempt: 1, output: undefined as never }

it('creates the signal only for code that reads it, also through a copy or a wrapper', () => {
  const { signal } = new AbortController()
  const signalOf = vi.fn(() => signal)
  const step = withSignal({ ...MEMBERS }, signalOf)
  expect(signalOf).not.toHaveBeenCalled()
  expect({ ...step }).toStrictEqual({ ...MEMBERS, signal })
  expect(Object.create(step).signal).toBe(signal)
  const binding = new Proxy(step, {
    get(target, key, receiver) {
      const value = Reflect.get(target, key, receiver)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
  expect(binding.signal).toBe(signal)
})
