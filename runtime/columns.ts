import widthOf from 'fast-string-width';

/** Pads the cells of a column with spaces, so that they are equally wide in a terminal. */
export function aligned(cells: readonly string[], isRight = false): string[] {
  const widest = cells.reduce((most, cell) => Math.max(most, widthOf(cell)), 0);
  return cells.map((cell) => {
    const space = ' '.repeat(widest - widthOf(cell));
    return isRight ? space + cell : cell + space;
  });
}

/** Aligns rows of text in columns. If `areNumbers` is true, all columns except the first are right-aligned. */
export function inColumns(rows: readonly (readonly string[])[], areNumbers = true): string[] {
  const columns = (rows[0] ?? []).map((_, column) => {
    const cells = rows.map((row) => row[column] ?? '');
    return aligned(cells, column > 0 && areNumbers);
  });
  return rows.map((_, row) =>
    columns
      .map((cells) => cells[row])
      .join('   ')
      .trimEnd(),
  );
}
