import { texts } from '../../../../../apis/pages/browser/text/texts.js';

/** @satisfies {import('../../../../../apis/pages/browser/text/texts.js').Texts} */
export const importTexts = {
  ...texts,

  'import.title': ['Import orders', 'Importar pedidos'],
  'import.description': [
    'Import a file of orders into this source system.',
    'Importe um arquivo de pedidos para este sistema de origem.',
  ],

  'file.title': ['File', 'Arquivo'],
  'file.into': ['The orders go into {system}.', 'Os pedidos vão para {system}.'],
  'file.choose': ['Choose a file', 'Escolher um arquivo'],
  'file.another': ['Choose another file', 'Escolher outro arquivo'],
  'file.drop': ['or drop it here', 'ou solte-o aqui'],
  'file.formats': [
    'CSV, TSV, JSON or Excel (.xlsx), just as it was exported. You see a preview before anything is imported.',
    'CSV, TSV, JSON ou Excel (.xlsx), exatamente como foi exportado. Você vê uma prévia antes de importar.',
  ],
  'file.reading': ['Reading {file}…', 'Lendo {file}…'],

  'columns.title': ['Columns', 'Colunas'],
  'columns.product': ['Product', 'Produto'],
  'columns.price': ['Price', 'Preço'],
  'columns.created_at': ['Order date', 'Data do pedido'],
  'columns.security_check': ['Security check', 'Verificação de segurança'],
  'columns.key': ['Order number', 'Número do pedido'],
  'columns.key.hint': [
    'If you select the order number, rows that you imported before are not imported again.',
    'Se você selecionar o número do pedido, as linhas já importadas não serão importadas de novo.',
  ],
  'columns.choose': ['Select a column', 'Selecione uma coluna'],
  'columns.position': ['Column {n}: {example}', 'Coluna {n}: {example}'],
  'columns.none': ['None', 'Nenhuma'],
  'columns.now': ['None: time of the import', 'Nenhuma: hora da importação'],
  'header.title': ['Column names', 'Nomes das colunas'],
  'header.line': ['In line {line}', 'Na linha {line}'],
  'header.none': ['Not in this file', 'O arquivo não tem'],
  'rows.key_of': ['Rows with the same number', 'Linhas com o mesmo número'],
  'rows.key_of.order': ['Import all of them', 'Importar todas'],
  'rows.key_of.row': ['Import only the first', 'Importar só a primeira'],
  'rows.total_rows': ['Rows that look like totals', 'Linhas que parecem totais'],
  'rows.total_rows.reject': ['Leave them out', 'Deixar de fora'],
  'rows.total_rows.import': ['Import them', 'Importar'],

  'note.encoding': [
    'The text of this file cannot be read. Select its encoding below.',
    'Não foi possível ler o texto deste arquivo. Selecione a codificação abaixo.',
  ],
  'note.damaged_text': [
    '{value} in line {line} is not {encoding}. Select the encoding of the file below.',
    '{value} na linha {line} não está em {encoding}. Selecione a codificação do arquivo abaixo.',
  ],
  'note.no_column': ['Select the marked columns below.', 'Selecione as colunas marcadas abaixo.'],
  'note.repeated_column': [
    'Several columns are named {name}. Select one below.',
    'Várias colunas se chamam {name}. Selecione uma abaixo.',
  ],
  'note.decimal': [
    'The price {value} in line {line} can be read in two ways. Select the decimal separator below.',
    'O preço {value} na linha {line} pode ser lido de duas formas. Selecione o separador decimal abaixo.',
  ],
  'note.dates': [
    'The date {value} in line {line} can be read in two ways. Select below whether the day or the month comes first.',
    'A data {value} na linha {line} pode ser lida de duas formas. Selecione abaixo se o dia ou o mês vem primeiro.',
  ],
  'note.few_rows': [
    'Only {usable} of {rows} rows can be read. Compare line {line} with the columns and the column separator below.',
    'Só {usable} de {rows} linhas podem ser lidas. Compare a linha {line} com as colunas e o separador de colunas abaixo.',
  ],
  'note.currencies': [
    'Prices are in more than one currency: {one} in line {first}, and {other} in line {second}. Only the numbers are imported.',
    'Os preços estão em mais de uma moeda: {one} na linha {first} e {other} na linha {second}. Só os números são importados.',
  ],
  'note.guessed_product': ['The products come from column {name}.', 'Os produtos vêm da coluna {name}.'],
  'note.guessed_price': ['The prices come from column {name}.', 'Os preços vêm da coluna {name}.'],
  'note.no_header': [
    'The file seems to have no column names, so its first row counts as an order. You can change that under “Column names”.',
    'O arquivo parece não ter nomes de colunas, então a primeira linha conta como pedido. Você pode mudar isso em “Nomes das colunas”.',
  ],
  'note.skipped_order': [
    'Line {line} looks like an order, but only rows below the column names are imported. To include it, change “Column names”.',
    'A linha {line} parece um pedido, mas só as linhas abaixo dos nomes das colunas são importadas. Para incluí-la, mude “Nomes das colunas”.',
  ],
  'note.possible_total': [
    '{name} in line {line} counts as an order, although it costs as much as the rows above it together. If it is a total, delete it from the file.',
    '{name} na linha {line} conta como pedido, embora custe o mesmo que a soma das linhas acima. Se for um total, apague a linha do arquivo.',
  ],
  'note.same_file': [
    'The same file was imported before, on {at}. Orders stored then: {rows}.',
    'O mesmo arquivo já foi importado em {at}. Pedidos gravados na ocasião: {rows}.',
  ],
  'note.total': [
    '{name} looks like a total. If it is an order, change “Rows that look like totals”.',
    '{name} parece um total. Se for um pedido, mude “Linhas que parecem totais”.',
  ],
  'note.cell_count': [
    'The row has {found} columns instead of {expected}.',
    'A linha tem {found} colunas em vez de {expected}.',
  ],
  'note.no_product': ['The product is missing.', 'Falta o produto.'],
  'note.no_price': ['The price is missing.', 'Falta o preço.'],
  'note.invalid_price': [
    'The price {value} is not a positive number with at most 2 decimals.',
    'O preço {value} não é um número positivo com até 2 casas decimais.',
  ],
  'note.high_price': [
    'The price {value} is too high. It must be below one trillion.',
    'O preço {value} é alto demais. Ele deve ser menor que um trilhão.',
  ],
  'note.invalid_check': [
    'The security check {value} is neither true nor false.',
    'A verificação de segurança {value} não é verdadeira nem falsa.',
  ],
  'note.invalid_date': [
    'The order date {value} is not a valid date.',
    'A data do pedido {value} não é uma data válida.',
  ],
  'note.no_key': [
    'The order number is missing. To import this row, set “Order number” to “None”.',
    'Falta o número do pedido. Para importar esta linha, mude “Número do pedido” para “Nenhuma”.',
  ],
  'note.changed': [
    '{key} is already taken by a row with other content. To import both, change “Rows with the same number” or “Order number”.',
    '{key} já pertence a uma linha com outro conteúdo. Para importar as duas, mude “Linhas com o mesmo número” ou “Número do pedido”.',
  ],

  'reading.title': ['How the file was read', 'Como o arquivo foi lido'],
  'reading.choose': ['Select', 'Selecione'],
  'reading.encoding': ['Encoding', 'Codificação'],
  'reading.delimiter': ['Column separator', 'Separador de colunas'],
  'reading.delimiter.comma': ['Comma', 'Vírgula'],
  'reading.delimiter.semicolon': ['Semicolon', 'Ponto e vírgula'],
  'reading.delimiter.bar': ['Vertical bar', 'Barra vertical'],
  'reading.delimiter.tab': ['Tab', 'Tabulação'],
  'reading.quotes': ['Quotation marks', 'Aspas'],
  'reading.quotes.double': ['Enclose texts', 'Envolvem os textos'],
  'reading.quotes.none': ['Part of the text', 'Fazem parte do texto'],
  'reading.decimal': ['Decimal separator', 'Separador decimal'],
  'reading.decimal.comma': ['Comma: 1.234,50', 'Vírgula: 1.234,50'],
  'reading.decimal.point': ['Point: 1,234.50', 'Ponto: 1,234.50'],
  'reading.dates': ['Dates', 'Datas'],
  'reading.dates.dmy': ['Day first: 31/12/2026', 'Dia primeiro: 31/12/2026'],
  'reading.dates.mdy': ['Month first: 12/31/2026', 'Mês primeiro: 12/31/2026'],

  'preview.title': ['Preview', 'Prévia'],
  'preview.rows': ['{n} {order|orders} to import', '{n} {pedido|pedidos} para importar'],
  'preview.first': ['The first rows of the file:', 'As primeiras linhas do arquivo:'],
  'preview.line': ['Line', 'Linha'],
  'preview.import': ['Import {n} {order|orders}', 'Importar {n} {pedido|pedidos}'],
  'preview.nothing': ['There is nothing to import.', 'Não há nada para importar.'],
  'rows.rejected': ['{n} {row|rows} rejected', '{n} {linha rejeitada|linhas rejeitadas}'],
  'rows.rejected.first': ['Only the first {n} are listed.', 'Só as primeiras {n} estão na lista.'],
  'rows.already': ['{n} {row|rows} imported before', '{n} {linha já importada|linhas já importadas}'],

  'importing.title': ['Import', 'Importação'],
  'importing.sending': ['Uploading the file…', 'Enviando o arquivo…'],
  'importing.rows': ['{n} {order|orders} imported so far', '{n} {pedido importado|pedidos importados} até agora'],
  'importing.done': ['{n} {order|orders} imported', '{n} {pedido importado|pedidos importados}'],
  'importing.failed': [
    'The import was interrupted: {why} Try again to continue where it stopped. No row is imported twice.',
    'A importação foi interrompida: {why} Tente de novo para continuar de onde parou. Nenhuma linha é importada duas vezes.',
  ],
  'importing.stopped': ['The source system has stopped working on it.', 'O sistema de origem parou de trabalhar nela.'],
  'importing.again': ['Try again', 'Tentar de novo'],
  'publish.next': [
    'The orders are in this source system. Publish them to have them processed.',
    'Os pedidos estão neste sistema de origem. Publique-os para que sejam processados.',
  ],
  'publish.now': ['Publish now', 'Publicar agora'],
  'publish.running': ['Publishing: {n} {order|orders} so far', 'Publicando: {n} {pedido|pedidos} até agora'],
  'publish.all': ['All orders of this source are published.', 'Todos os pedidos desta origem estão publicados.'],
  'publish.failed': ['Publishing failed: {why}', 'A publicação falhou: {why}'],
};
/** @typedef {typeof importTexts} ImportTexts */
