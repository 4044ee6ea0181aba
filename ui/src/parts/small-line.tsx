/** A sparkline, which shows values over time as a small line next to a number. */
const WIDTH = 96
const HEIGHT = 16

interface SmallLineProps {
  /** The values to draw. A null value leaves a gap. */
  readonly values: readonly (number | null)[]
  /** The value at the top of the scale. */
  readonly top: number
}

export function SmallLine({ top, values }: SmallLineProps) {
  let path = ''
  values.forEach((value, i) => {
    if (value === null) return
    const [x, y] = [
      (i / Math.max(1, values.length - 1)) * WIDTH,
      HEIGHT - 1 - (value / top) * (HEIGHT - 2),
    ]
    path += `${(values[i - 1] ?? null) === null ? 'M' : 'L'}${x.toFixed(1)} ${y.toFixed(1)}`
  })
  return (
    <svg
      class="small-line"
      width={WIDTH}
      height={HEIGHT}
      viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
      aria-hidden="true"
    >
      <path d={path} />
    </svg>
  )
}
