/** Places the boxes and arrows of the call graph within the available width. */
import type { Arrow, Box } from './call-layers.ts'

/** In pixels. */
export const BOX = { width: 176, height: 48, rowGap: 16, columnGapMin: 48, columnGapMax: 160 }
/** In pixels: the room for arrows beside stacked boxes, and the distance between two of them. */
const GUTTER = { widthMax: 120, step: 12 }

interface Places {
  readonly boxWidth: number
  x(box: Box): number
  y(box: Box): number
  /** Returns the SVG path of an arrow. */
  pathOf(arrow: Arrow): string
}

/** Work flows from left to right. */
export function inColumns(boxes: readonly Box[], room: number): Places {
  const gaps = Math.max(1, ...boxes.map(({ column }) => column))
  const free = (room - (gaps + 1) * BOX.width) / gaps
  const gap = Math.min(BOX.columnGapMax, Math.max(BOX.columnGapMin, free))
  const x = ({ column }: Box): number => column * (BOX.width + gap)
  const y = ({ row }: Box): number => row * (BOX.height + BOX.rowGap)
  const pathOf = ({ from, to }: Arrow): string => {
    const [x1, y1] = [x(from) + BOX.width, y(from) + BOX.height / 2]
    const [x2, y2] = [x(to) - 2, y(to) + BOX.height / 2]
    const bend = (fromX: number, fromY: number, toX: number, toY: number): string =>
      `C${fromX + gap / 2} ${fromY} ${toX - gap / 2} ${toY} ${toX} ${toY}`
    // An arrow that skips columns runs between two rows, where it crosses no box.
    const lane = y2 + ((to.row > from.row ? -1 : 1) * (BOX.height + BOX.rowGap)) / 2
    const way =
      to.column === from.column + 1
        ? bend(x1, y1, x2, y2)
        : `${bend(x1, y1, x1 + gap, lane)}H${x2 - gap}${bend(x2 - gap, lane, x2, y2)}`
    return `M${x1} ${y1}${way}m-6 -4l6 4l-6 4`
  }
  return { boxWidth: BOX.width, x, y, pathOf }
}

/** On a phone, the boxes stand below each other, and the arrows run down their left side. */
export function stacked(boxes: readonly Box[], room: number): Places {
  const gutter = Math.min(GUTTER.widthMax, GUTTER.step * (boxes.length + 1))
  const y = (box: Box): number => boxes.indexOf(box) * (BOX.height + BOX.rowGap)
  const pathOf = ({ from, to }: Arrow): string => {
    // An arrow that passes more boxes runs further out.
    const passed = Math.abs(boxes.indexOf(to) - boxes.indexOf(from))
    const lane = gutter - GUTTER.step - ((gutter - GUTTER.step - 2) * passed) / boxes.length
    const [y1, y2] = [y(from) + BOX.height * 0.65, y(to) + BOX.height * 0.35]
    return `M${gutter + 4} ${y1}H${lane}V${y2}H${gutter - 2}m-6 -4l6 4l-6 4`
  }
  return { boxWidth: Math.max(BOX.width, room - gutter), x: () => gutter, y, pathOf }
}
