import { expect, it } from 'vitest'
import { hiddenField } from './hidden-field.ts'

it('keeps a value for each key and each field, which the key does not show', () => {
  const [first, second] = [hiddenField<object, number>(), hiddenField<object, number>()]
  const [key, other] = [Promise.resolve(), {}]
  const shown = Reflect.ownKeys(key)
  first.set(key, 1)
  first.set(key, 2)
  first.set(other, 3)
  expect([first.get(key), first.get(other), second.get(key)]).toEqual([2, 3, undefined])
  expect(Reflect.ownKeys(key)).toEqual(shown)
  first.set(key, undefined)
  expect(first.get(key)).toBeUndefined()
})
