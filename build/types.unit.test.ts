import { dirname, join } from 'node:path';
import ts from 'typescript';
import { expect, test } from 'vitest';
import { ENTRY_POINTS, ROOT } from './build.ts';
import { emitTypes } from './types.ts';

/** The declarations exist only in memory. */
const pathOf = (file: string) => join(ROOT, 'declarations', `${file.replace(/\.ts$/, '')}.d.ts`);
const files = new Map([...emitTypes()].map(([file, text]) => [pathOf(file), text]));
const options = { strict: true, module: ts.ModuleKind.NodeNext, lib: ['lib.es2023.d.ts'], types: ['node'] };
const host = ts.createCompilerHost(options);
const folders = [...files.keys()].map(dirname);
host.readFile = (path) => files.get(path) ?? ts.sys.readFile(path);
host.fileExists = (path) => files.has(path) || ts.sys.fileExists(path);
host.directoryExists = (path) => folders.some((folder) => folder.startsWith(path)) || ts.sys.directoryExists(path);
const program = ts.createProgram([...files.keys()], options, host);
const checker = program.getTypeChecker();

test('the declarations are complete', () => {
  const errors = [...files.keys()].flatMap((path) => program.getSemanticDiagnostics(program.getSourceFile(path)));
  expect(ts.formatDiagnostics(errors, host)).toBe('');
});

test.each(Object.values(ENTRY_POINTS))('%s exports every type that the compiler may infer from it', (entry) => {
  const exported = exportsOf(entry);
  expect(exported).not.toHaveLength(0);
  const own = exported.filter((symbol) => !isOfLibrary(symbol));
  const types = new Set(own.map(typeOfExport));
  const missing = new Set<string>();
  for (const type of types) {
    const symbol = symbolOf(type);
    if (symbol && needsExport(symbol) && !exported.includes(symbol)) missing.add(symbol.name);
    for (const part of partsOf(type)) types.add(part);
  }
  expect([...missing], 'export these, or add them to a file in plugins/preset/inferred').toEqual([]);
});

function exportsOf(entry: string): ts.Symbol[] {
  const file = program.getSourceFile(pathOf(entry));
  const module = file && checker.getSymbolAtLocation(file);
  return (module ? checker.getExportsOfModule(module) : []).map((symbol) =>
    symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol,
  );
}

const typeOfExport = (symbol: ts.Symbol): ts.Type =>
  symbol.flags & ts.SymbolFlags.Value ? checker.getTypeOfSymbol(symbol) : checker.getDeclaredTypeOfSymbol(symbol);

const isOfLibrary = (symbol: ts.Symbol): boolean =>
  symbol.declarations?.[0]?.getSourceFile().fileName.includes('/node_modules/') ?? false;

/** The alias, interface or class that the compiler would print for a type. */
function symbolOf(type: ts.Type): ts.Symbol | undefined {
  const symbol = type.aliasSymbol ?? type.getSymbol();
  return symbol && symbol.flags & (ts.SymbolFlags.TypeAlias | ts.SymbolFlags.Interface | ts.SymbolFlags.Class)
    ? symbol
    : undefined;
}

/** The compiler spells out an alias that is private to its file, and needs no import for a global. */
function needsExport({ declarations: [node] = [] }: ts.Symbol): boolean {
  if (!node || /\/(typescript|@types\/node)\//.test(node.getSourceFile().fileName)) return false;
  return !ts.isTypeAliasDeclaration(node) || (ts.getCombinedModifierFlags(node) & ts.ModifierFlags.Export) !== 0;
}

function partsOf(type: ts.Type): readonly ts.Type[] {
  const given = type.aliasTypeArguments ?? [];
  // `origin` has a union as it was written, such as `SinkName | undefined`.
  if (type.isUnionOrIntersection())
    return [...given, ...type.types, ...((type as { origin?: Partial<ts.UnionType> }).origin?.types ?? [])];
  if (!(type.flags & ts.TypeFlags.Object)) return [...given, checker.getBaseConstraintOfType(type) ?? type];
  const members = type.getProperties().filter((member) => !isOfLibrary(member));
  const signatures = [...type.getCallSignatures(), ...type.getConstructSignatures()];
  return [
    ...given,
    ...((type as ts.ObjectType).objectFlags & ts.ObjectFlags.Reference
      ? checker.getTypeArguments(type as ts.TypeReference)
      : []),
    ...[...members, ...signatures.flatMap(({ parameters }) => parameters)].map((one) => checker.getTypeOfSymbol(one)),
    ...signatures.map((signature) => signature.getReturnType()),
    type.getStringIndexType() ?? type,
  ];
}
