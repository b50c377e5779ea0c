"""A register as an agency keeps it: a workbook with its own columns, and a thousand systems."""

import random
import zipfile
from datetime import datetime, timedelta, timezone
from urllib.parse import quote

from board_site import says, sign
from common import check

PAGE_BYTES = 100_000
SPREADSHEET = "http://schemas.openxmlformats.org/spreadsheetml/2006/main"
RELATIONS = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"


def write_workbook(file, rows):
    def relation(kind, target):
        return (
            '<Relationships xmlns="http://schemas.openxmlformats.org/package/2006/relationships">'
            f'<Relationship Id="one" Type="{RELATIONS}/{kind}" Target="{target}"/></Relationships>'
        )

    cells = ("".join(f'<c t="inlineStr"><is><t>{cell}</t></is></c>' for cell in row) for row in rows)
    sheet = "".join(f"<row>{row}</row>" for row in cells)
    with zipfile.ZipFile(file, "w") as workbook:
        workbook.writestr("_rels/.rels", relation("officeDocument", "xl/workbook.xml"))
        workbook.writestr("xl/_rels/workbook.xml.rels", relation("worksheet", "worksheets/sheet1.xml"))
        workbook.writestr(
            "xl/workbook.xml",
            f'<workbook xmlns="{SPREADSHEET}" xmlns:r="{RELATIONS}">'
            '<sheets><sheet name="Register" sheetId="1" r:id="one"/></sheets></workbook>',
        )
        workbook.writestr(
            "xl/worksheets/sheet1.xml", f'<worksheet xmlns="{SPREADSHEET}"><sheetData>{sheet}</sheetData></worksheet>'
        )


def open_board(site):
    site.serve_behind_nginx()
    page = site.person(site.url + "/")
    page.set_input_files("#login-file", site.dir / "keys/chair.pem")
    says(page, "chair", ".reader")
    return page


def choose_an_unclear_column(site, page, file):
    header = [["Name", "Owner", "", "Lifecycle", ""], ["", "Team", "Person", "Status", "Review date"]]
    write_workbook(file, [*header, ["Scribe", "Ward", "Bo Lind", "in use", "2099-05-01"]])
    page.goto(site.url + "/inventory/import")
    with page.expect_navigation():
        page.set_input_files(".upload [type=file]", file)
    says(page, "owner may be in “Owner / Team” or “Owner / Person”")
    site.inspect(page, "unclear-column")
    page.select_option("[name=owner]", "Owner / Person")
    page.click("text=Update the preview")
    for text in "Bo Lind", "1 May 2099":
        says(page, text, "#preview-rows")


def import_a_workbook(site):
    site.run("key", "new", "chair")
    site.run("init", "--name", "Agency", "--founder", "chair")
    page, file = open_board(site), site.dir / "register.xlsx"
    choose_an_unclear_column(site, page, file)

    def upload(risk, stage):
        rows = [["Asset", "Lead", "Stage", "Risk", "Notes"], ["Röntgen helper", "Radiology", "Rolled out", risk]]
        rows += [["Chat desk", "Front desk", stage, ""], ["Forecast", "Finance", "Planned", ""]]
        # More than nginx accepts in one request.
        rows += [[f"Old {number}", "", "Retired", "", "x" * 30_000] for number in range(40)]
        rows += [["Total", "43"]]
        write_workbook(file, rows)
        page.goto(site.url + "/inventory/import")
        with page.expect_navigation():
            page.set_input_files(".upload [type=file]", file)
        says(page, "Choose the column that has the systems' names")
        page.select_option("[name=name]", "Asset")
        page.select_option("[name=owner]", "Lead")
        page.click("text=Update the preview")
        page.check("[value='Rolled out']")
        page.fill("[name=scope]", "Everywhere")
        with page.expect_navigation():
            page.click("text=Update the preview")

    def sign_with_file():
        check(not page.is_checked("li:has-text('Total') [name=row]"), "a total arrives unticked")
        page.click("text=Use a key file")
        page.set_input_files("#signing-key", site.dir / "keys/chair.pem")
        sign(page)

    upload("limited", "Deployed")
    says(page, "3 new proposals, 0 rows already in the inventory. 41 rows left out.", "#plan")
    site.inspect(page, "import-workbook")
    sign_with_file()
    upload("high", "Retired")
    says(page, "limited → high", ".cards > li:has-text('Changed'):has-text('Radiology')")
    says(page, "Retired", ".cards > li:has-text('Chat desk')")
    site.inspect(page, "import-again")
    sign_with_file()
    names = "r%c3%b6ntgen-helper", "chat-desk", "forecast", "Total"
    allowed = [site.ask(name)["allowed"] for name in names]
    check(allowed == [True, False, False, False], allowed)


def a_thousand_systems(site):
    """Approved over two weeks, all due for review, with a day's import waiting for the reader's vote."""
    now, chance, file = datetime.now(timezone.utc), random.Random(1), site.dir / "register.csv"
    words = ["automated", "document", "review", "claims", "fraud", "detection", "image", "triage", "forecast"]
    rows = ["Name,Owner,Purpose,Risk,Review date"]
    for number in range(1080):
        name, purpose = (" ".join(chance.choices(words, k=count)) for count in (4, 60))
        rows.append(f"{name} {number},Office of the Secretary {number % 40},{purpose},high,{now:%Y-%m-%d}")

    def days_ago(days):
        return "--now", f"{now - timedelta(days=days):%Y-%m-%dT%H:%M:%SZ}"

    site.run("key", "new", "chair")
    site.run("init", "--name", "Agency", "--founder", "chair", *days_ago(20))
    file.write_text("\n".join(rows[:1001]))
    for days in range(13, 0, -1):
        site.run("inventory", "import", file, "--approve", *days_ago(days))

    page = open_board(site)
    for name, text in {"changed": "\n".join(rows).replace(",high,", " at night,high,"), "new": "\n".join(rows)}.items():
        file.write_text(text)
        page.goto(site.url + "/inventory/import")
        with page.expect_navigation():
            page.set_input_files(".upload [type=file]", file)
        page.fill("[name=scope]", "everywhere")
        with page.expect_navigation() as preview:
            page.click("text=Update the preview")
        says(page, "80 new proposals", "#plan")
        size = len(preview.value.body())
        check(size <= PAGE_BYTES, f"the preview of {name} rows has {size} bytes")
    site.run("inventory", "import", file)

    first = site.run("authorization", "list")["authorizations"][0]["terms"]["subject"]
    for path, text in {
        "/": "Waiting for your vote 80",
        "/authorizations": "1080 uses",
        f"/authorizations?subject={quote(first)}": "History of this use",
        "/authorizations?words=secretary&sort=-review": "1080 uses",
        "/review": "Mark the rest as approved",
        "/proposals": "50 of 1080 decisions",
        "/search?q=secretary": "Owner: Office of the Secretary",
        "/stop": "Freeze everything instead",
        "/timeline": "chair",
    }.items():
        size = len(page.goto(site.url + path).body())
        says(page, text)
        check(size <= PAGE_BYTES, f"{path} has {size} bytes")
        site.inspect(page, "thousand" + path.partition("?")[0].replace("/", "-"))
