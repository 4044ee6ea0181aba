/** Places the boxes and arrows of the call graph within the available width. */
import type { Arrow, Box } from './call-layers.ts'

/** In pixels. */
export const BOX = { width: 176, height: 48, rowGap: 16, columnGapMin: 48, columnGapMax: 160 }
/** In pixels: narrower boxes leave room for the numbers of an arrow. */
const WITH_NUMBERS = { ...BOX, width: 144, columnGapMin: 100, labelRise: 6 }
/** In pixels: the gaps of a map that flows downwards. */
const DOWNWARDS = { beside: 24, below: 28, belowWithNumbers: 48 }
/** In pixels: the room for arrows beside stacked boxes, and the distance between two of them. */
const GUTTER = { widthMax: 120, step: 12 }

interface Places {
  /** Of the whole drawing. */
  readonly width: number
  readonly boxWidth: number
  x(box: Box): number
  y(box: Box): number
  /** Returns the SVG path of an arrow. */
  pathOf(arrow: Arrow): string
  /** Returns the middle of an arrow's numbers, if there is room for them. */
  readonly labelAt?: ((arrow: Arrow) => { readonly x: number; readonly y: number }) | undefined
}

/** Work flows from left to right if that fits, and otherwise in the narrower direction. */
export function fitted(boxes: readonly Box[], room: number, { hasNumbers = false } = {}): Places {
  const columns = inColumns(boxes, room, hasNumbers)
  const rows = inRows(boxes, hasNumbers)
  return columns.width <= Math.max(room, rows.width) ? columns : rows
}

function inColumns(boxes: readonly Box[], room: number, hasNumbers: boolean): Places {
  const { columnGapMin, width } = hasNumbers ? WITH_NUMBERS : BOX
  const gaps = Math.max(1, ...boxes.map(({ column }) => column))
  const free = (room - (gaps + 1) * width) / gaps
  const gap = Math.min(BOX.columnGapMax, Math.max(columnGapMin, free))
  const x = ({ column }: Box): number => column * (width + gap)
  const y = ({ row }: Box): number => row * (BOX.height + BOX.rowGap)
  // An arrow that skips columns runs between two rows, where it crosses no box.
  const laneOf = (from: Box, to: Box): number =>
    y(to) + BOX.height / 2 + ((to.row > from.row ? -1 : 1) * (BOX.height + BOX.rowGap)) / 2
  const labelAt = ({ from, to }: Arrow) => ({
    x: (x(from) + width + x(to)) / 2,
    y:
      to.column === from.column + 1
        ? (y(from) + y(to) + BOX.height) / 2 - WITH_NUMBERS.labelRise
        : laneOf(from, to) + 4,
  })
  const pathOf = ({ from, to }: Arrow): string => {
    const [x1, y1] = [x(from) + width, y(from) + BOX.height / 2]
    const [x2, y2] = [x(to) - 2, y(to) + BOX.height / 2]
    const bend = (fromX: number, fromY: number, toX: number, toY: number): string =>
      `C${fromX + gap / 2} ${fromY} ${toX - gap / 2} ${toY} ${toX} ${toY}`
    const lane = laneOf(from, to)
    const way =
      to.column === from.column + 1
        ? bend(x1, y1, x2, y2)
        : `${bend(x1, y1, x1 + gap, lane)}H${x2 - gap}${bend(x2 - gap, lane, x2, y2)}`
    return `M${x1} ${y1}${way}m-6 -4l6 4l-6 4`
  }
  const whole = Math.floor(Math.max(...boxes.map(x)) + width)
  return { width: whole, boxWidth: width, x, y, pathOf, labelAt: hasNumbers ? labelAt : undefined }
}

/** Work flows downwards, so each column of the layers becomes a row. */
function inRows(boxes: readonly Box[], hasNumbers: boolean): Places {
  const gap = hasNumbers ? DOWNWARDS.belowWithNumbers : DOWNWARDS.below
  const pitch = BOX.width + DOWNWARDS.beside
  const x = ({ row }: Box): number => row * pitch
  const y = ({ column }: Box): number => column * (BOX.height + gap)
  const middleOf = (box: Box): number => x(box) + BOX.width / 2
  const isNext = ({ from, to }: Arrow): boolean => to.column === from.column + 1
  // An arrow that skips rows runs between two boxes of each.
  const laneOf = ({ from, to }: Arrow): number =>
    middleOf(to) + ((to.row > from.row ? -1 : 1) * pitch) / 2
  const labelAt = (arrow: Arrow) => ({
    x: ((isNext(arrow) ? middleOf(arrow.from) : laneOf(arrow)) + middleOf(arrow.to)) / 2,
    y: y(arrow.to) - gap / 2 + (isNext(arrow) ? 2 : -12),
  })
  const pathOf = (arrow: Arrow): string => {
    const [x1, y1] = [middleOf(arrow.from), y(arrow.from) + BOX.height]
    const [x2, y2] = [middleOf(arrow.to), y(arrow.to) - 2]
    const bend = (fromX: number, fromY: number, toX: number, toY: number): string =>
      `C${fromX} ${fromY + gap / 2} ${toX} ${toY - gap / 2} ${toX} ${toY}`
    const lane = laneOf(arrow)
    const way = isNext(arrow)
      ? bend(x1, y1, x2, y2)
      : `${bend(x1, y1, lane, y1 + gap)}V${y2 - gap}${bend(lane, y2 - gap, x2, y2)}`
    return `M${x1} ${y1}${way}m-4 -6l4 6l4 -6`
  }
  const width = Math.max(...boxes.map(x)) + pitch
  return { width, boxWidth: BOX.width, x, y, pathOf, labelAt: hasNumbers ? labelAt : undefined }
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
  const boxWidth = Math.max(BOX.width, room - gutter)
  return { width: gutter + boxWidth, boxWidth, x: () => gutter, y, pathOf }
}
