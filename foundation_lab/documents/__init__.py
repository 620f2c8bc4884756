"""A document is a list of blocks, and each format has one module that renders them.

Nothing here knows what is being reported. Start with `result` and `blocks`.

- `result`: the base class of all results.
- `card`: the usual blocks of a result, which are a headline, a table, cautions and a footer.
- `table`, `cells`: numbers with their units. `layout` turns them into a grid of text.
- `frames`: dataframes that are displayed with their units.
- `text`, `html`, `markdown`, `excel`: the formats. `page` wraps HTML for a file.
- `files`: writes a document in the format that its path names.
- `sections`: converts an author's text, dataframes and figures to blocks.
- `author_markdown`, `foreign_html`: make an author's text and others' HTML safe to embed.
- `author_cells`: an author's text for a workbook.
- `view`: an interactive figure that can be saved on its own.
"""
