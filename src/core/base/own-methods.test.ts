import { expect, it } from 'vitest'
import { withOwnMethods } from './own-methods.ts'

class Counter {
  #count = 0
  add(by = 1): number {
    this.#count += by
    return this.#count
  }
}
class NamedCounter extends Counter {
  name(): string {
    return `counts to ${this.add()}`
  }
}

it('lets an application destructure the methods of an object, including inherited ones', () => {
  const { add, name } = withOwnMethods(new NamedCounter())
  add(2)
  expect(name()).toBe('counts to 3')
})

it('lets an application replace a method with its own', () => {
  const counter = withOwnMethods(new Counter())
  counter.add = () => 7
  expect(counter.add()).toBe(7)
})
