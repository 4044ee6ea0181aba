import { expect, it } from 'vitest'
import { enclosingName } from './enclosing-name.ts'

it.each([
  ['keep', 'function keep(no) {\n  if (no) {\n\n    all.push(rows.map(@() => 1))'],
  ['keep', 'export async function keep(\n  no: number,\n): Promise<void> {\n  rows.map(@() => 1)'],
  ['keep', 'const keep = async (no) => {\n  function other() {}\n  rows.map(@() => 1)'],
  ['#keep', 'class A {\n  async #keep(no): void {\n    for(;;) {\n      rows.map(@() => 1)'],
  ['cart.get', "function start() {\n  node.register('cart.get', @(no) => {"],
  [undefined, 'function other() {\n}\nsetInterval(@() => {'],
  [undefined, `function other(){}${'a();'.repeat(100)}b(@()=>1)`],
])('names an anonymous function %s', (name, code) => {
  const lines = code.split('\n')
  expect(enclosingName(lines, lines.length - 1, lines.at(-1)?.indexOf('@') ?? 0)).toBe(name)
})
