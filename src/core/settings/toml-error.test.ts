import { describe, expect, it } from 'vitest'
import { parseSettings } from './document.ts'
import type { SettingsError } from './report.ts'

describe('a syntax error in a TOML file', () => {
  it.each([
    ['a key that stands twice', 'port = 1\nport = 2', '"port" appears twice (line 2, column 1)'],
    [
      'a table that stands twice',
      '[mpreg.api_keys]\n[mpreg.api_keys]',
      '"mpreg.api_keys" appears twice (line 2, column 2)',
    ],
    [
      'a key that stands twice in braces',
      'a = { b = 1, b = 2 }',
      '"b" appears twice (line 1, column 14)',
    ],
    [
      'a text without its last quote',
      'name = "a\nport = 1',
      'the closing quote of this string is missing (line 1, column 10)',
    ],
    [
      'a text without its last quote, with the line ends of Windows',
      'name = "a\r\nport = 1',
      'the closing quote of this string is missing',
    ],
    [
      'a text without its last quote at the end',
      'name = "a',
      'the closing quote of this string is missing',
    ],
    [
      'a list that was cut off',
      'peers = ["a",\n',
      'the file ends in the middle of a setting: it may be truncated',
    ],
    ['a setting that was cut off', 'port = ', 'the file ends in the middle of a setting'],
    [
      'a text without quotes',
      'name = alpha',
      'this is not a valid value: put a string in straight quotes',
    ],
    [
      'a text in the quotes of a word processor',
      'name = “a”',
      'this is not a valid value: put a string in straight quotes',
    ],
    [
      'a colon in place of the equals sign',
      'name: "a"',
      'a setting is written as name = value (line 1',
    ],
    [
      'a list without a comma',
      'peers = ["a" "b"]',
      'a comma or the closing bracket is missing (line 1',
    ],
    ['two settings on a line', 'port = 1 name = "a"', 'put each setting on its own line (line 1'],
    ['a path of Windows', 'tls_key_file = "C:\\keys\\a"', 'a backslash begins an escape here'],
    [
      'another path of Windows',
      'tls_key_file = "C:\\users\\a"',
      'a backslash begins an escape here',
    ],
  ])('is explained in plain words: %s', (_what, text, explanation) => {
    expect(complaint(text)).toContain(explanation)
  })
})

function complaint(text: string): string {
  try {
    parseSettings(text, 'toml')
  } catch (error) {
    return (error as SettingsError).message
  }
  return 'accepted'
}
