import { expect, it, vi } from 'vitest'
import { mysqlAnswer, pgAnswer, redisAnswer } from './answers.ts'

it('runs no getter and no proxy trap of a result', () => {
  const get = vi.fn()
  const field = { get, enumerable: true }
  const fields = { 0: field, command: field, rowCount: field, rows: field, size: field }
  const results = [{}, [], new Map()].map((one) => Object.defineProperties(one, fields))
  for (const result of [...results, new Proxy([], new Proxy({}, { get })), null, undefined]) {
    pgAnswer(result)
    mysqlAnswer(result)
    for (const command of ['get', 'mget', 'hgetall']) redisAnswer(command, result)
  }
  expect(get).not.toHaveBeenCalled()
})
