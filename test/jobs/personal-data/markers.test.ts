import { deflateRawSync, gzipSync } from 'node:zlib'
import { expect, it } from 'vitest'
import { MARKER_NAMES, MARKERS, markersIn } from './markers.ts'

it.each(['', '-', '--'])(
  'finds each marker alone in every stored encoding, after "%s"',
  (start) => {
    for (const name of MARKER_NAMES) {
      const text = `${start}{"value":"${MARKERS[name]}","more":1}`
      const forms = [
        text,
        Buffer.from(text, 'utf16le'),
        Buffer.from(text).toString('hex'),
        Buffer.from(text).toString('base64'),
        gzipSync(text),
        `"${deflateRawSync(text).toString('base64')}"`,
      ]
      expect(forms.map(markersIn)).toEqual(forms.map(() => [name]))
    }
  },
)
